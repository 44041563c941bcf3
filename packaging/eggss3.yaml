# Settings of eggss3. Remove the "#" before a setting to change it; a restart applies it.
# 'eggss3 user' and 'eggss3 bucket' read this file, too.

# addresses of one or more nodes, ADDR[,ADDR…]
#cluster: [10.0.0.1:3447, 10.0.0.2:3447]

# key file
#key-file: /etc/eggsfs/cluster.key

# the directory whose subdirectories are the buckets
#dir: /

# listen address for S3 clients, HOST:PORT
#listen: 0.0.0.0:9000

# the certificate for HTTPS, a PEM file
#tls-cert: /etc/eggsfs/s3.crt

# the certificate's key, a PEM file
#tls-key: /etc/eggsfs/s3.key

# region that clients must specify
#region: us-east-1

# also accept virtual-hosted-style requests to BUCKET.DOMAIN
#domain: s3.example.org

# maximum number of concurrent requests; further ones get SlowDown
#max-requests: 1024

# memory for content that is read again
#cache-size: 8GiB

# HOST:PORT for /metrics, /healthz and /readyz
#http: 127.0.0.1:9001

# TLS for blocks: auto (all but loopback), on, off
#block-tls: auto

# HOST:PORT for Go's profiler
#pprof: 127.0.0.1:6060

# text or json
#log-format: text

# debug, info, warn or error
#log-level: info
