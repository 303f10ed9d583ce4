// Package chart checks the Helm chart in deploy/helm without a Kubernetes cluster. It contains only tests.
// scripts/test-kubernetes runs the chart on a real one.
package chart
