package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/gateway"
)

// aclFile caches the permissions of anonymous clients. With it, a daemon that starts while Kafka is unreachable can serve the groups.
const aclFile = "rights.json"

// maxACLFile is the largest size that is loaded; a hundred thousand entries with the longest names stay below it.
const maxACLFile = 64 << 20

// loadACLs loads the ACL cache of the previous run. An unusable file only prevents a start without Kafka.
func (p *process) loadACLs(server *gateway.Server) {
	if p.cfg.GroupAuthorization == gateway.RightsOff {
		p.log.Warn("--group-authorization is off: any client may read, change and delete every group")
		return
	}
	path := filepath.Join(p.cfg.DataDir, aclFile)
	info, err := os.Stat(path)
	var data []byte
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	case err != nil:
	case info.Size() > maxACLFile:
		err = fmt.Errorf("the file is too large: %d bytes", info.Size())
	default:
		data, err = os.ReadFile(path)
	}
	if err == nil {
		err = server.RestoreRights(data)
	}
	if err != nil {
		p.log.Warn("cannot load the ACL cache; anonymous clients are served only once Kafka has responded", zap.String("file", path), zap.Error(err))
	}
}
