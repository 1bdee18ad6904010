apiVersion: v2
name: waggle
description: A Slack-compatible messaging cluster
version: 0.5.0
appVersion: 0.5.0
# The preStop hook uses the sleep action, because the image has no shell.
kubeVersion: ">=1.30.0-0"
