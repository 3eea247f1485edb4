// Package principal maps a client's certificate to a Kafka user name, as a broker does with ssl.principal.mapping.rules. It does no I/O.
package principal
