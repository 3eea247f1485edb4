// Package protocol translates a kmsg request into an event of package group, and a result into a kmsg response of the request's
// version. There is one file for each API key.
package protocol
