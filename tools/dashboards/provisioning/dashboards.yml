# Copy this file to /etc/grafana/provisioning/dashboards/. Set `path` to the folder on Grafana's machine that has the .json files.
apiVersion: 1
providers:
  - name: Cairn
    folder: Cairn
    type: file
    options:
      path: /usr/share/cairn/dashboards
