# Optional read access, from which placement computes the free capacity of each cluster node.
# The IngressClasses explain why a domain is pending.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: iarnet-capacity}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [pods], verbs: [list, watch]}
  - {apiGroups: ["networking.k8s.io"], resources: [ingressclasses], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: iarnet-capacity}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: iarnet-capacity}
subjects: [{kind: ServiceAccount, name: iarnet, namespace: iarnet-system}]
