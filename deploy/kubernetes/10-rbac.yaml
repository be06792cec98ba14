apiVersion: v1
kind: ServiceAccount
metadata: {name: iarnet, namespace: iarnet-system}
---
# The permissions in iarnet/providers/kubernetes/permissions.py. Applications run in this namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: iarnet, namespace: iarnet-system}
rules:
  - {apiGroups: ["apps"], resources: [deployments], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: ["apps"], resources: [statefulsets], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: ["batch"], resources: [jobs], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch, patch, delete]}
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
  - {apiGroups: [""], resources: [pods/exec], verbs: [get, create]}
  - {apiGroups: [""], resources: [pods/portforward], verbs: [get, create]}
  - {apiGroups: [""], resources: [pods/attach], verbs: [get, create]}
  - {apiGroups: [""], resources: [events], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [services], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [secrets], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: ["policy"], resources: [poddisruptionbudgets], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: ["networking.k8s.io"], resources: [networkpolicies], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: ["networking.k8s.io"], resources: [ingresses], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [limitranges], verbs: [list]}
  - {apiGroups: [""], resources: [pods], verbs: [create]}
  - {apiGroups: [""], resources: [resourcequotas], verbs: [list, watch]}
  - {apiGroups: ["metrics.k8s.io"], resources: [pods], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: iarnet, namespace: iarnet-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: iarnet}
subjects: [{kind: ServiceAccount, name: iarnet, namespace: iarnet-system}]
