// Package principal says which of Kafka's users a client's certificate stands for: the same as a broker with ssl.principal.mapping.rules
// would say. It is pure.
package principal
