package cache

// After returns the offset after the result's last record.
func (p *Part) After() int64 { return p.after }
