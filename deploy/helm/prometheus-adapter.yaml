# Values for the chart prometheus-community/prometheus-adapter, which serves the metric of `autoscaler.kind: hpa`.
rules:
  external:
    - seriesQuery: starling_nodes_wanted{namespace!=""}
      resources:
        overrides:
          namespace: {resource: namespace}
      # Every node reports the size of every pool, and Kubernetes would add these series.
      metricsQuery: max(<<.Series>>{<<.LabelMatchers>>})
