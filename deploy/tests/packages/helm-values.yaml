# Values for the chart's check: three zones, and every optional resource.
zones: [zone-a, zone-b, zone-c]
config:
  gc_grace: 2h
  read_cache: 16777216
  encrypt: false
  trusted_proxies: [192.0.2.0/24, 198.51.100.1]
ingress: {enabled: true, s3Host: s3.example.com, webHost: files.example.com, tlsSecret: tls}
sync: {publicAddress: "sync.example.com:443", service: {enabled: true, port: 443}}
serviceMonitor: {enabled: true}
prometheusRule: {enabled: true, runbookUrl: "https://example.com/runbook"}
state:
  policies:
    - name: photos
      document:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: ["s3:*"]
            Resource: ["arn:aws:s3:::photos", "arn:aws:s3:::photos/*"]
  users:
    - name: app
      displayName: The "photo" app
      quota: 10GiB
      policies: [photos]
      passwordFrom: {name: app, key: password}
  keys:
    - accessKey: photo-app
      user: app
      secretFrom: {name: app, key: secret}
  buckets:
    - {name: photos, owner: app, versioning: true}
    - {name: private, objectLock: true}
