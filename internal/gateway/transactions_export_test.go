package gateway

// SetTransactionVersion replaces the source of the level. No client may be connected.
func SetTransactionVersion(d *Directory, level func() int16) { d.cfg.TransactionVersion = level }
