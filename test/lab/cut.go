package lab

// Cuttable prepares a cluster for [Cluster.CutOff], if it is among [Options.Faults]. It cannot be injected.
var Cuttable = Fault{Name: "cuttable", needs: proxied}

// CutOff holds back all traffic between a node and the others until heal is called.
func (c *Cluster) CutOff(n *Node) (heal func()) {
	c.net.hold(between(n, c.Others(n)...)...)
	return c.net.heal
}
