apiVersion: v2
name: starling
description: Video-conferencing cluster that LiveKit's client SDKs join
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.27.0-0"
