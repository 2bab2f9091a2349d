# Managed by hacluster.
apiVersion: 1
providers:
  - name: hacluster
    folder: hacluster
    type: file
    updateIntervalSeconds: 30
    options:
      path: /etc/grafana/hacluster-dashboards
