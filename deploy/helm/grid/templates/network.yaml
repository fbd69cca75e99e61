{{- /* Takes a dict with cidrs and ports. */}}
{{- define "grid.egressRule" -}}
- to:
    {{- range .cidrs }}
    - ipBlock: {cidr: {{ quote . }}}
    {{- end }}
  ports:
    {{- range .ports }}
    - port: {{ int . }}
    {{- end }}
{{- end }}
{{- with .Values.networkPolicy }}
{{- if .enabled }}
{{- $store := $.Values.metadataStore }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "grid.metadata" (list $ "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "grid.silos" $ | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    # The release's own pods. 'grid doctor' in a silo's container is a client, as are the jobs.
    - from:
        - podSelector:
            matchLabels:
              {{- include "grid.silos" $ | nindent 14 }}
      ports: [{port: silo}, {port: gateway}]
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: grid
              app.kubernetes.io/instance: {{ include "grid.instance" $ | quote }}
              grid.client: "true"
      ports: [{port: gateway}]
    {{- /* A rule with an empty list of sources would admit everyone. */}}
    {{- with .clients }}
    - from: {{ toJson . }}
      ports:
        - port: gateway
        {{- if $.Values.resp.enabled }}
        - port: resp
        {{- end }}
        {{- if $.Values.resp.discovery }}
        - port: resp-cluster
        - port: resp-sentinel
        {{- end }}
    {{- end }}
    # Prometheus scrapes. Probes come from the node, which policies always allow.
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ quote $.Values.monitoring.namespace }}
      ports: [{port: http}]
    {{- range .extraIngress }}
    - {{ toJson . }}
    {{- end }}
  egress:
    - to:
        - podSelector:
            matchLabels:
              {{- include "grid.silos" $ | nindent 14 }}
      ports: [{port: 11111}, {port: 30000}]
    # DNS. Policies match the port of the resolver's pod, which is 5353 on OpenShift.
    - to:
        {{- range list .dnsNamespace "openshift-dns" | uniq }}
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ quote . }}
        {{- end }}
        {{- range .dnsCidrs }}
        - ipBlock: {cidr: {{ quote . }}}
        {{- end }}
      ports: [{port: 53, protocol: UDP}, {port: 53}, {port: 5353, protocol: UDP}, {port: 5353}]
    # OTLP export.
    - to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ quote $.Values.monitoring.namespace }}
      ports: [{port: 4317}, {port: 4318}]
    {{- if or $store.secretName $store.next.secretName }}
    # The metadata store.
    {{- include "grid.egressRule" .store | nindent 4 }}
    {{- end }}
    {{- if include "grid.usesApiServer" $ }}
    # The API server.
    {{- include "grid.egressRule" .apiServer | nindent 4 }}
    {{- end }}
    {{- if dig "follow" "enabled" false . }}
    # The sources of 'grid follow'.
    - to: {{ toJson .follow.sources }}
      ports:
        {{- range .follow.ports }}
        - port: {{ int . }}
        {{- end }}
    {{- end }}
    {{- $keys := dig "Security" "TokenKeys" "" $.Values.settings }}
    {{- if hasPrefix "https://" (lower $keys) }}
    # The keys that verify tokens. Policies cannot match host names.
    - to:
        - ipBlock: {cidr: 0.0.0.0/0}
        - ipBlock: {cidr: "::/0"}
      ports:
        - port: {{ regexFind ":[0-9]+$" (urlParse $keys).host | trimPrefix ":" | default "443" | atoi }}
    {{- end }}
    {{- range .extraEgress }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
{{- end }}
