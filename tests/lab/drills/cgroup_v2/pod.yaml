apiVersion: v1
kind: Pod
metadata:
  name: limited
spec:
  containers:
    - name: limited
      image: docker.io/library/busybox:1.36
      command: [sleep, infinity]
      resources:
        limits:
          memory: 32Mi
