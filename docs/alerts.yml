# Prometheus rules for the metrics of `unstuck check --format prometheus`. Copy them and adjust the durations.
groups:
  - name: unstuck
    rules:
      # A series exists here if the last check is recent and could tell about everything.
      - record: unstuck:check_conclusive
        expr: |
          unstuck_level != 3
          and time() - unstuck_data_timestamp_seconds < 600
          unless ignoring (alarm, level) unstuck_alarm_items{level="not_known"}

      # The count of each critical alarm. Only a conclusive check sets it back to 0, so a page does
      # not resolve because the database, the provider or the check itself has gone away.
      # If an exporter has gone, as a replaced pod has, another one of the same job and environment
      # ends its page. That takes two minutes, which the successor needs to raise its own page.
      - record: unstuck:critical_count
        expr: |
          unstuck_alarm_items{level="critical"}
          or (0 * last_over_time(unstuck:critical_count[1d]) and ignoring (alarm, level) unstuck:check_conclusive)
          or (
            0 * last_over_time(unstuck:critical_count[1d])
            unless ignoring (alarm, level) unstuck_level
            and on (cluster, namespace, job, environment) (unstuck:check_conclusive and unstuck:check_conclusive offset 2m)
          )
          or last_over_time(unstuck:critical_count[1d])

      - alert: PaymentsStuck
        expr: unstuck:critical_count{alarm=~"stuck|unknown"} > 0
        for: 2m
        labels: { severity: page }
        annotations: { summary: "{{ $value }} payments are stuck or have an unknown outcome. Run unstuck." }
      - alert: CustomersChargedTwice
        expr: unstuck:critical_count{alarm=~"P2|I1"} > 0
        for: 2m
        labels: { severity: page }
        annotations: { summary: "{{ $value }} purchases were charged twice. Run unstuck findings." }
      - alert: CustomersChargedForNothing
        expr: unstuck:critical_count{alarm=~"P1|I17"} > 0
        for: 2m
        labels: { severity: page }
        annotations: { summary: "{{ $value }} charges have no paid payment or no paid order. Run unstuck findings." }
      - alert: PaymentsCritical
        expr: unstuck:critical_count{alarm!~"stuck|unknown|P2|I1|P1|I17"} > 0
        for: 2m
        labels: { severity: page }
        annotations: { summary: "The alarm {{ $labels.alarm }} is critical. Run unstuck." }

      # A second incident of the same kind would otherwise hide behind the page of the first.
      - alert: PaymentsGettingWorse
        expr: unstuck:critical_count > (min_over_time(unstuck:critical_count[15m]) > 0)
        for: 2m
        labels: { severity: page }
        annotations: { summary: "The open alarm {{ $labels.alarm }} has grown to {{ $value }}. Run unstuck." }

      - alert: PaymentsWarning
        expr: unstuck_alarm_items{level="warning"}
        for: 15m
        labels: { severity: ticket }
        annotations: { summary: "The alarm {{ $labels.alarm }} needs attention. Run unstuck." }
      - alert: PaymentsNotKnown
        expr: unstuck_level == 3 or count without (alarm, level) (unstuck_alarm_items{level="not_known"})
        for: 10m
        labels: { severity: ticket }
        annotations: { summary: "unstuck cannot tell whether payments are stuck. Run unstuck doctor to see why." }
      - alert: PaymentsNotChecked
        expr: time() - unstuck_data_timestamp_seconds > 600 or absent(unstuck_level)
        for: 5m
        labels: { severity: ticket }
        annotations: { summary: "unstuck check has not run for ten minutes, or its data is out of date." }
