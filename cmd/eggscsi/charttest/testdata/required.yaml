# The values without a default.
image: {registry: registry.example, tag: "1"}
gateway: {keySecret: s3-key}
driver: {sidecars: {registry: sidecars.example}}
