# A stand-in for the release manifest of MetalLB v0.16. It defines only the namespace and the kinds that
# hacluster uses. speaker.py replaces the pods, and there is no admission webhook.
apiVersion: v1
kind: Namespace
metadata: { name: metallb-system }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: ipaddresspools.metallb.io }
spec:
  group: metallb.io
  names: { kind: IPAddressPool, plural: ipaddresspools }
  scope: Namespaced
  versions:
    - name: v1beta1
      served: true
      storage: true
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: l2advertisements.metallb.io }
spec:
  group: metallb.io
  names: { kind: L2Advertisement, plural: l2advertisements }
  scope: Namespaced
  versions:
    - name: v1beta1
      served: true
      storage: true
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: servicel2statuses.metallb.io }
spec:
  group: metallb.io
  names: { kind: ServiceL2Status, plural: servicel2statuses }
  scope: Namespaced
  versions:
    - name: v1beta1
      served: true
      storage: true
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
      additionalPrinterColumns:
        - { name: Allocated Node, type: string, jsonPath: .status.node }
        - { name: Service Name, type: string, jsonPath: .status.serviceName }
        - { name: Service Namespace, type: string, jsonPath: .status.serviceNamespace }
