# Runs `unstuck check` every minute, and serves its metrics with node_exporter's textfile collector.
# It needs the image of the Containerfile, and these two objects:
#   kubectl create configmap unstuck --from-file=unstuck.toml
#   kubectl create secret generic unstuck --from-env-file=environment
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: unstuck
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 1Gi }
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: unstuck-check
spec:
  schedule: "* * * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 120
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 300
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext: { runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001 }
          # The volume can be mounted on one node only.
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - labelSelector:
                    matchLabels: { app: unstuck-metrics }
                  topologyKey: kubernetes.io/hostname
          containers:
            - name: check
              image: unstuck # Replace this with the name under which you have pushed the image.
              # The exit codes up to 3 are results, which the metrics report.
              command: [sh, -c, 'unstuck check --format prometheus --output /state/unstuck.prom; [ $? -le 3 ]']
              envFrom:
                - secretRef: { name: unstuck }
              resources:
                requests: { cpu: 100m, memory: 128Mi }
                limits: { memory: 256Mi }
              volumeMounts:
                - { name: state, mountPath: /state }
                - { name: configuration, mountPath: /etc/unstuck, readOnly: true }
          volumes:
            - name: state
              persistentVolumeClaim: { claimName: unstuck }
            - name: configuration
              configMap: { name: unstuck }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: unstuck-metrics
spec:
  strategy: { type: Recreate }
  selector:
    matchLabels: { app: unstuck-metrics }
  template:
    metadata:
      labels: { app: unstuck-metrics }
      annotations: { prometheus.io/scrape: "true", prometheus.io/port: "9100" }
    spec:
      automountServiceAccountToken: false
      securityContext: { runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001 }
      containers:
        - name: exporter
          image: docker.io/prom/node-exporter:v1.8.2
          args: [--collector.disable-defaults, --collector.textfile, --collector.textfile.directory=/state]
          ports:
            - { name: metrics, containerPort: 9100 }
          volumeMounts:
            - { name: state, mountPath: /state, readOnly: true }
      volumes:
        - name: state
          persistentVolumeClaim: { claimName: unstuck }
