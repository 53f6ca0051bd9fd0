# Draining machines takes down one node at a time, so a majority remains. The next one goes when all are ready,
# which includes their shards.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: vivarium
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: vivarium
