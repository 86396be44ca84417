{{/* The parts that the schedulers, the stores and the gateways share. */}}

{{- define "flotilla.budget" -}}
{{- $root := index . 0 }}{{ $role := index . 1 -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ $role }}, namespace: {{ quote $root.Release.Namespace }}}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "flotilla.labels" $role }}
{{- end }}

{{- define "flotilla.updates" -}}
# The first pod cannot become ready alone.
podManagementPolicy: Parallel
# A rolling update would delete a healthy pod while another is down, so a rollout replaces the pods.
# The null removes the default that Kubernetes has added to a StatefulSet with rolling updates.
updateStrategy: {type: OnDelete, rollingUpdate: null}
# A rollout waits this long after each pod, until DNS caches have dropped its old address.
minReadySeconds: {{ .Values.minReadySeconds }}
{{- end }}

{{- define "flotilla.placement" -}}
{{- $placement := (index . 0).Values.placement }}{{ $labels := include "flotilla.labels" (index . 1) -}}
{{- if eq $placement "zones" }}
topologySpreadConstraints:
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    # A pod must return to the zone of its volume, even if a zone with fewer pods has appeared since.
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{ $labels }}
{{- end }}
{{- if ne $placement "anywhere" }}
affinity:
  {{- if eq $placement "zones" }}
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions:
            - {key: topology.kubernetes.io/zone, operator: Exists}
  {{- end }}
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {{ $labels }}
{{- end }}
{{- end }}

{{- define "flotilla.probes" -}}
readinessProbe:
  exec:
    command: [flotilla, ready, {{ . }}, --timeout=4s]
  periodSeconds: 5
  timeoutSeconds: 5
# This passes while the server waits for others, so it needs no startup probe.
livenessProbe:
  exec:
    command: [flotilla, ready, {{ . }}, --live]
  periodSeconds: 20
  timeoutSeconds: 15
  failureThreshold: 6
{{- end }}

{{/* The number of MiB in a quantity such as 4Gi. */}}
{{- define "flotilla.mebibytes" -}}
{{ mul (regexFind "[0-9]+" .) (hasSuffix "Gi" . | ternary 1024 1) }}
{{- end }}

{{/* Half of such a quantity, in the notation of Flotilla's settings. */}}
{{- define "flotilla.half" -}}
{{- $mib := div (include "flotilla.mebibytes" .) 2 -}}
{{ if mod $mib 1024 }}{{ $mib }}MiB{{ else }}{{ div $mib 1024 }}GiB{{ end }}
{{- end }}
