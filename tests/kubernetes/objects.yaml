# Objects of many kinds, with the fields that are hard to decode. Nothing here runs or is called.
apiVersion: v1
kind: List
items:
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    replicas: 2
    strategy: {rollingUpdate: {maxSurge: 50%, maxUnavailable: 0}}
    selector: &selector {matchLabels: {app: web}}
    template: &template
      metadata: {labels: {app: web}}
      spec:
        automountServiceAccountToken: false
        securityContext: {runAsUser: 0, supplementalGroups: [1, 2]}
        containers:
        - name: web
          image: web:1
          args: ["--port", "80", ""]
          envFrom: [{configMapRef: {name: settings}}]
          resources: {limits: {cpu: 500m, memory: 1Gi}}
          livenessProbe: {httpGet: {port: http}}
          readinessProbe: {grpc: {port: 81}}
        volumes: [{name: a, emptyDir: {}}, {name: b, secret: {secretName: login}}]
- {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: web}, spec: {replicas: 0, selector: *selector, template: *template}}
- {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: web}, spec: {selector: *selector, template: *template}}
- {apiVersion: apps/v1, kind: ControllerRevision, metadata: {name: web}, revision: 1, data: {a: [1, {b: c}]}}
- {apiVersion: v1, kind: PodTemplate, metadata: {name: web}, template: *template}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: once, labels: {app: job}}  # without labels, the API server adds some whenever it reads a Job
  spec: &job {template: {spec: {restartPolicy: Never, containers: [{name: job, image: job}]}}}
- {apiVersion: batch/v1, kind: CronJob, metadata: {name: often}, spec: {schedule: "*/5 * * * *", jobTemplate: {spec: *job}}}
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: settings}
  binaryData: {bytes: AP8=}
  data: {"on": "yes", "1": "0x10", empty: "", lines: "a\n\n  b \n", open: "a\n ", margin: " a\nb\n\n", odd: "é😀\t\e: #", date: "2027-01-05"}
- {apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: opensesame, none: ""}}
- {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: http}]}}
- {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
- {apiVersion: v1, kind: PersistentVolume, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /data}}}
- {apiVersion: v1, kind: LimitRange, metadata: {name: limits}, spec: {limits: [{type: Container, max: {cpu: 2}}]}}
- {apiVersion: v1, kind: ResourceQuota, metadata: {name: quota}, spec: {hard: {replicationcontrollers: 5}}}
- {apiVersion: v1, kind: Node, metadata: {name: worker}, spec: {unschedulable: true}}
- {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web}, spec: {maxReplicas: 3, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}
- {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web}, spec: {minAvailable: 1, selector: *selector}}
- {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: leader}, spec: {renewTime: "2027-01-05T14:03:00.000120Z"}}
- {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: web}, addressType: IPv4, endpoints: []}
- {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: web}, spec: {podSelector: {}, ingress: [{}]}}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: web}
  spec: {rules: [{http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: low}, value: -10}
- {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: slow}, provisioner: example.com/disk}
- {apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: disk}, spec: {}}
- {apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: other}, handler: other}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: nothing}}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicy
  metadata: {name: unbound}
  spec:
    matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}
    validations: [{expression: "true"}]
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: widgets.example.com}
  spec:
    group: example.com
    scope: Namespaced
    names: {kind: Widget, plural: widgets}
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
