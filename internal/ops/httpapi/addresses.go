package httpapi

// Addresses are the ports of one daemon, each as host:port. The host may be empty; a port that is off has no address.
type Addresses struct {
	// Process is a random number of the daemon's process. Equal numbers show that two ports lead to the same daemon.
	Process   uint64 `json:"process,string"`
	Bootstrap string `json:"bootstrap"`
	HTTP      string `json:"http,omitempty"`
	Raft      string `json:"raft,omitempty"`
}
