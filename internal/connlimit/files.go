package connlimit

// A daemon exits if it cannot open the next file of its log. So the limit on open files is divided beforehand, and each user of
// descriptors keeps to its part.

const (
	// filesPerClient are a client's connection, its own connection to a broker, and a temporary file.
	filesPerClient = 3
	// reservedFiles are for the log, the ports for HTTP and for other daemons, and the daemon's own connections to Kafka. Under a low
	// limit they get half of it.
	reservedFiles = 4096
)

// Within replaces the limits that are [Unlimited] by those that so many open files allow. If neither is set, one address may take nine
// tenths of the total: a client that leaks connections then leaves room for the others.
func (l Limits) Within(files int) Limits {
	if l.Total != Unlimited {
		return l
	}
	l.Total = int32(max(1, (files-min(files/2, reservedFiles))/filesPerClient))
	if l.PerIP == Unlimited {
		l.PerIP = l.Total - l.Total/10
	}
	return l
}

// HTTPWithin returns the most connections of the HTTP port under a limit of so many open files.
func HTTPWithin(files int) int { return min(max(files/16, 2), 256) }

// JoinsWithin returns the most connections on which guard members join at Kafka, under a limit of so many open files.
func JoinsWithin(files int) int { return max(min(files/2, reservedFiles)/4, 2) }
