# One IARNet node: `kubectl apply -f deploy/kubernetes/`. See docs/how-to/install-on-kubernetes.md.
apiVersion: v1
kind: Namespace
metadata:
  name: iarnet-system
