token: cgroup-v2
node-name: node1
node-ip: 192.168.15.101
advertise-address: 192.168.15.101
https-listen-port: 6443
cluster-cidr: 10.42.0.0/16
service-cidr: 10.43.0.0/16
cluster-domain: cluster.local
disable: [coredns]
tls-san: []
# The guest has one slow CPU, on which a leader cannot always renew its lease in time.
kube-controller-manager-arg: [leader-elect=false]
kube-scheduler-arg: [leader-elect=false]
