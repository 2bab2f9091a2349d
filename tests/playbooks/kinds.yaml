# JSON schemas of `spec` for kinds that Kubernetes does not bring: MetalLB 0.16 and cert-manager
# 1.21 document these fields. Only those that templates use: another one is looked up, then added.
IPAddressPool:
  additionalProperties: false
  properties:
    addresses: {type: array, minItems: 1, items: {type: string, pattern: "[-/]"}}
L2Advertisement:
  additionalProperties: false
  properties:
    ipAddressPools: {type: array, items: {type: string}}
    nodeSelectors:
      type: array
      items:
        additionalProperties: false
        properties:
          matchExpressions:
            type: array
            items:
              required: [key, operator]
              additionalProperties: false
              properties:
                key: {type: string}
                operator: {enum: [In, NotIn, Exists, DoesNotExist]}
                values: {type: array, items: {type: string}}
Issuer:
  required: [acme]
  additionalProperties: false
  properties:
    acme:
      required: [server, privateKeySecretRef]
      additionalProperties: false
      properties:
        server: {type: string, pattern: "^https://"}
        email: {type: string}
        privateKeySecretRef: {$ref: "#/$defs/secret"}
        solvers:
          type: array
          items:
            additionalProperties: false
            properties:
              http01:
                required: [ingress]
                additionalProperties: false
                properties:
                  ingress:
                    additionalProperties: false
                    properties: {ingressClassName: {type: string}, serviceType: {enum: [ClusterIP, NodePort]}}
              dns01:
                required: [cloudflare]
                additionalProperties: false
                properties:
                  cloudflare:
                    additionalProperties: false
                    properties: {apiTokenSecretRef: {$ref: "#/$defs/secret"}}
  $defs:
    secret:
      required: [name]
      additionalProperties: false
      properties: {name: {type: string}, key: {type: string}}
Certificate:
  required: [secretName, issuerRef]
  additionalProperties: false
  properties:
    secretName: {type: string}
    dnsNames: {type: array, minItems: 1, items: {type: string}}
    issuerRef:
      required: [name]
      additionalProperties: false
      properties: {name: {type: string}, kind: {enum: [Issuer, ClusterIssuer]}}
    privateKey:
      additionalProperties: false
      properties:
        algorithm: {enum: [RSA, ECDSA, Ed25519]}
        size: {type: integer}
        rotationPolicy: {enum: [Never, Always]}
