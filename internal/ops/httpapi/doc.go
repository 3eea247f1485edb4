// Package httpapi serves the operator's HTTP API: metrics, liveness, readiness and the JSON endpoints under /v1/. It defines the types
// of the responses, and gets their data from a [Source]. The command line decodes the same types.
package httpapi
