package httpapi

import "fmt"

// Quorum says how many more failures a cluster outlasts.
type Quorum struct {
	Voters    int    `json:"voters"`
	Available int    `json:"available"` // the voters that are neither down nor without their vote
	Majority  int    `json:"majority"`  // how many of them an election needs
	Outlook   string `json:"outlook"`   // for people: what the next failure would cost
}

// QuorumOf counts the voters among the nodes of a cluster.
func QuorumOf(nodes []Node) *Quorum {
	q := new(Quorum)
	for i := range nodes {
		if n := &nodes[i]; n.Voter {
			q.Voters++
			if !n.Down && !n.Voteless {
				q.Available++
			}
		}
	}
	q.Majority = q.Voters/2 + 1
	const cost = "the daemon's groups can neither rebalance nor commit"
	counts := fmt.Sprintf("Available voters: %d of %d, and a majority is %d.", q.Available, q.Voters, q.Majority)
	switch spare := q.Available - q.Majority; {
	case spare < 0:
		q.Outlook = "This daemon reaches no majority that could elect a leader. " + counts + " Without a leader, " + cost + "."
	case q.Voters == 1:
		q.Outlook = "There is only one voter. While it is down, " + cost + "."
	case spare == 0:
		q.Outlook = "One more failure stops the cluster: then " + cost + ". " + counts
	case spare == 1:
		q.Outlook = "The cluster goes on if one voter fails. " + counts
	default:
		q.Outlook = fmt.Sprintf("The cluster goes on if %d voters fail. %s", spare, counts)
	}
	return q
}
