# Both ports are unencrypted, and the HTTP port believes X-Forwarded-For. Only nodes and labelled clients reach them.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: vivarium
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: vivarium
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: vivarium
      ports:
        - port: 4100
    - from:
        - podSelector:
            matchLabels:
              vivarium-client: "true"
        - namespaceSelector:
            matchLabels:
              vivarium-client: "true"
      ports:
        - port: 4000
