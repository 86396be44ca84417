{{- $ports := list }}
{{- $urls := list }}
{{- range .Values.applications }}
  {{- if .etcdPort }}
    {{- $ports = append $ports .etcdPort }}
    {{- $urls = append $urls (printf "%s=https://gateway.%s.svc:%v" (.keyspace | default .name) $.Release.Namespace .etcdPort) }}
  {{- end }}
{{- end -}}
apiVersion: v1
kind: Service
metadata: {name: gateway, namespace: {{ quote .Release.Namespace }}}
spec:
  selector: {{ include "flotilla.labels" "gateway" }}
  ports:
    - {name: https, port: 8379}
    {{- range $ports }}
    - {name: etcd-{{ . }}, port: {{ . }}}
    {{- end }}
---
{{ include "flotilla.budget" (list . "gateway") }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: gateway, namespace: {{ quote .Release.Namespace }}}
spec:
  replicas: {{ .Values.gateway.replicas }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {{ include "flotilla.labels" "gateway" }}
  template:
    {{- include "flotilla.podMetadata" (list . "gateway") | nindent 4 }}
    spec:
      automountServiceAccountToken: false
      {{- include "flotilla.pod" . | nindent 6 }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ include "flotilla.labels" "gateway" }}
      containers:
        - name: gateway
          {{- include "flotilla.container" (list . .Values.gateway) | nindent 10 }}
          args:
            - gateway
            - --addr=0.0.0.0:8379
            {{- with $urls }}
            # Some of etcd's clients replace their endpoints with the list of members, and the
            # certificate does not name the pods.
            - --set=etcd.advertise-client-urls={{ join "," . }}
            {{- end }}
            {{- if include "flotilla.paired" . }}
            {{- include "flotilla.pairFlag" . | nindent 12 }}
            {{- end }}
            {{- with .Values.gateway.settings }}
            {{- include "flotilla.settings" . | trim | nindent 12 }}
            {{- end }}
          envFrom:
            - configMapRef: {name: common}
          env:
            # The probes and kubectl exec use these files too.
            {{- include "flotilla.certificateVariables" "gateway" | nindent 12 }}
          ports:
            - {name: https, containerPort: 8379}
          {{- include "flotilla.probes" "gateway" | nindent 10 }}
          # The gateway keeps serving until the service has stopped sending connections to it.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          volumeMounts:
            {{- if include "flotilla.paired" . }}
            {{- include "flotilla.pairMount" . | nindent 12 }}
            {{- end }}
            {{- include "flotilla.certificateMount" "gateway" | nindent 12 }}
            # Snapshots of etcd's API are prepared here.
            - {name: tmp, mountPath: /tmp}
      volumes:
        {{- if include "flotilla.paired" . }}
        {{- include "flotilla.pairVolume" . | nindent 8 }}
        {{- end }}
        {{- include "flotilla.certificateVolume" (list . "gateway") | nindent 8 }}
        - {name: tmp, emptyDir: {}}
