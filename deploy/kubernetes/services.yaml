# For clients: any ready node takes any request.
apiVersion: v1
kind: Service
metadata:
  name: vivarium
spec:
  ipFamilyPolicy: PreferDualStack
  selector:
    app.kubernetes.io/name: vivarium
  ports:
    - name: http
      port: 4000
      targetPort: http
---
# The names under which nodes reach each other. They need them to become ready.
apiVersion: v1
kind: Service
metadata:
  name: vivarium-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: vivarium
  ports:
    - name: peers
      port: 4100
      targetPort: peers
