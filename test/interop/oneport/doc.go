// Package oneport tests daemons that serve all brokers on one TLS port, behind a real HAProxy. `make interop SUITE=one-port` provides HAProxy
// and nss_wrapper, and runs the tests. They need Linux.
package oneport
