# Managed by hacluster. The Alertmanagers authenticate each other with certificates of the cluster CA.
tls_server_config:
  cert_file: /etc/hacluster-monitoring/server.crt
  key_file: /etc/hacluster-monitoring/server.key
  client_auth_type: RequireAndVerifyClientCert
  client_ca_file: /etc/hacluster/pki/ca.crt
tls_client_config:
  cert_file: /etc/hacluster-monitoring/server.crt
  key_file: /etc/hacluster-monitoring/server.key
  ca_file: /etc/hacluster/pki/ca.crt
