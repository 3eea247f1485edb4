// Package protocol translates a kmsg request into an event of package group, and a result into a kmsg response of the request's
// version. There is one file for each API key.
//
// The frames of key ranges arrive as user data and tagged fields. Package wire finds them, this package decodes them, and the state
// machine checks them. The usual range commit stays encoded (wire.FineCommit) until it is read straight into its record. One with a
// release, loads or metadata takes the general, slower path.
package protocol
