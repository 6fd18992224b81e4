apiVersion: v2
name: fivespot
description: Gives and takes Cluster API machines on a schedule
type: application
version: 0.13.0
appVersion: 0.13.0
kubeVersion: ">=1.31.0-0"
keywords: [cluster-api, machines, schedule]
