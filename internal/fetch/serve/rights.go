package serve

import "time"

// recheckAfter is the wait for records after which a fetch is authorized once more. A client may wait for minutes, and must not get what
// was written long after its right was revoked.
const recheckAfter = time.Second

// rights are the outcome of the last check of a fetch.
type rights struct {
	topics    []string // the real ones that the cache would read
	denied    map[string]int16
	checkedAt time.Time
}

// authorize returns the error code for each of the topics that the client may not read.
func (f *cachedFetch) authorize(topics []string) (map[string]int16, error) {
	denied, err := f.conn.client.DeniedTopics(topics)
	f.rights = rights{topics: topics, denied: denied, checkedAt: time.Now()}
	return denied, err
}

// revoked reports whether the client has lost a topic while the fetch waited for its records.
func (f *cachedFetch) revoked() (bool, error) {
	if time.Since(f.rights.checkedAt) <= recheckAfter || !f.fromCache.HasRecords() {
		return false, nil
	}
	before := f.rights.denied
	denied, err := f.authorize(f.rights.topics)
	for topic := range denied {
		if before[topic] == 0 {
			return true, err
		}
	}
	return false, err
}
