package backup_test

import (
	"context"
	"fmt"
	"log"

	"github.com/flotillakv/flotilla/backup"
)

// A nightly job creates a backup, reads it again, and only then removes the old ones.
func Example() {
	ctx, url := context.Background(), "/mnt/backups"
	cluster := backup.Cluster{Endpoints: []string{"127.0.0.1:2379"}}
	info, err := backup.Create(ctx, cluster, url, backup.CreateOptions{Options: backup.Options{Rate: 8 << 20}})
	if err != nil {
		log.Fatal(err)
	}
	if _, err := backup.Verify(ctx, url, backup.VerifyOptions{ID: info.ID}); err != nil {
		log.Fatal(err)
	}
	if _, err := backup.Prune(ctx, url, backup.PruneOptions{Keep: 7}); err != nil {
		log.Fatal(err)
	}
	fmt.Println(info.ID, info.Keys)
}
