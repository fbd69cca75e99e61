# A StatefulSet provides stable names, which silos use to find each other, and updates one pod at a time.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: grid
  labels:
    app.kubernetes.io/name: grid
    app.kubernetes.io/component: silo
spec:
  serviceName: grid-silos
  replicas: 3
  # OrderedReady could deadlock after a full stop, because the first silo might need the others to become ready. The policy affects only
  # scaling; updates still go one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  # Halts an update if a silo crashes just after it starts. With Parallel, this works from Kubernetes 1.34. Earlier versions wait only for
  # three consecutive successful readiness probes.
  minReadySeconds: 15
  selector:
    matchLabels:
      app.kubernetes.io/name: grid
      app.kubernetes.io/component: silo
  template:
    metadata:
      labels:
        app.kubernetes.io/name: grid
        app.kubernetes.io/component: silo
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
        prometheus.io/path: /metrics
    spec:
      serviceAccountName: grid
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Covers preStop, Grid:DrainMs and up to 30 s of shutdown. A test keeps these values consistent.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1654
        runAsGroup: 1654
        fsGroup: 1654
        seccompProfile:
          type: RuntimeDefault
      # Spread over zones and hosts, because silos on one host fail together. Tainted nodes must not count as empty.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: grid
              app.kubernetes.io/component: silo
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: grid
              app.kubernetes.io/component: silo
      containers:
        - name: silo
          image: grid
          args:
            - serve
            - --config
            - /etc/grid/silo.json
          env:
            - name: GRID__Silo__Name
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # The silo listens on its pod's address and advertises it to the other silos.
            - name: GRID__Silo__Address
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            # Kubernetes copies the node's zone to the pod from 1.35, or from 1.33 with the PodTopologyLabelsAdmission feature gate.
            # Otherwise, this is empty and each silo counts as its own zone.
            - name: GRID__Silo__Zone
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            # If this secret exists, Redis or PostgreSQL stores the cluster metadata. Otherwise, the silos store it.
            - name: GRID__Clustering__ConnectionString
              valueFrom:
                secretKeyRef:
                  name: grid-store
                  key: connection-string
                  optional: true
            # Enables actions on the admin page. Without the secret, the page is read-only.
            - name: GRID__Admin__Token
              valueFrom:
                secretKeyRef:
                  name: grid-admin
                  key: token
                  optional: true
          ports:
            - name: silo
              containerPort: 11111
            - name: gateway
              containerPort: 30000
            - name: http
              containerPort: 8080
          startupProbe:
            httpGet:
              path: /healthz/startup
              port: http
            periodSeconds: 2
            # A silo reads its data from disk before it joins.
            failureThreshold: 450
          readinessProbe:
            httpGet:
              path: /healthz/ready
              port: http
            periodSeconds: 5
            timeoutSeconds: 2
            failureThreshold: 2
            successThreshold: 3
          # Restart a silo that has not responded for a minute.
          livenessProbe:
            httpGet:
              path: /healthz/live
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            # Lets DNS remove the pod before its gateway stops. The drain starts afterward.
            preStop:
              sleep:
                seconds: 5
          # The memory request equals the limit, so that other pods cannot take the headroom for a failover. The heap gets 75% of the limit;
          # see "Sizing" in deploy/README.md. There is no CPU limit, because a throttled silo can be declared dead.
          resources:
            requests:
              cpu: "1"
              memory: 4Gi
            limits:
              memory: 4Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            # Mount the folder, because Kubernetes never updates a file that is mounted individually.
            - name: configuration
              mountPath: /etc/grid
              readOnly: true
            - name: temporary
              mountPath: /tmp
      volumes:
        - name: configuration
          configMap:
            name: grid-settings
        - name: temporary
          emptyDir:
            sizeLimit: 256Mi
