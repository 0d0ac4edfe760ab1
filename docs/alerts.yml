# Prometheus alerts on the metrics of `unstuck check --format prometheus`. Copy them and adjust the durations.
groups:
  - name: unstuck
    rules:
      - alert: PaymentsStuck
        expr: unstuck_level == 2
        for: 2m
        labels: { severity: page }
        annotations: { summary: "Payments are stuck, or a rule about money is violated. Run unstuck to see which." }
      - alert: PaymentsNotKnown
        expr: unstuck_level == 3
        for: 10m
        labels: { severity: ticket }
        annotations: { summary: "unstuck cannot tell whether payments are stuck. Run unstuck doctor to see why." }
      - alert: PaymentsNotChecked
        expr: time() - unstuck_data_timestamp_seconds > 600 or absent(unstuck_level)
        for: 5m
        labels: { severity: ticket }
        annotations: { summary: "unstuck check has not run for ten minutes, or its data is out of date." }
