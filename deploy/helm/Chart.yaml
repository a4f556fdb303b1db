apiVersion: v2
name: plimsoll
description: Plimsoll, a multi-region store for the status of specs
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.25.0-0"
