// Keeps the object store's latency steady.

package main

import (
	"os"
	"os/exec"
	"time"
)

const writebackInterval = 250 * time.Millisecond

// writeBackContinuously syncs the file system of the soak's folder, which holds both this program and the store.
//
// versitygw never syncs its files. Left alone, Linux writes them back in large bursts, during which the store can
// stop responding for seconds. The soak would count those pauses against the broker.
func writeBackContinuously() {
	program, err := os.Executable()
	must(err)
	for {
		must(exec.Command("sync", "--file-system", program).Run())
		time.Sleep(writebackInterval)
	}
}
