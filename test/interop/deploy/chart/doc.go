// Package chart has only tests. Helm installs the chart into a real Kubernetes control plane on loopback. There is no container engine,
// so the tests run the resulting pods as processes. A real Prometheus scrapes these, and answers the queries of the Grafana dashboard.
package chart
