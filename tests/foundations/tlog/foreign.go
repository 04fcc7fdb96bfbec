// Reads a log as Go's checksum database reads its own, and checks proofs that come on standard input:
//
//	leaf INDEX HASH PROOF...    old SIZE ROOT    grown SIZE PROOF...
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

type folder string

func (f folder) read(name string) []byte {
	data, err := os.ReadFile(filepath.Join(string(f), name))
	must(err)
	return data
}

func (f folder) Height() int { return 8 }

func (f folder) SaveTiles([]tlog.Tile, [][]byte) {}

func (f folder) ReadTiles(tiles []tlog.Tile) ([][]byte, error) {
	var data [][]byte
	for _, tile := range tiles {
		data = append(data, f.read(strings.Replace(tile.Path(), "tile/8/", "tile/", 1)))
	}
	return data, nil
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func hashes(words []string) []tlog.Hash {
	var list []tlog.Hash
	for _, word := range words {
		hash, err := tlog.ParseHash(word)
		must(err)
		list = append(list, hash)
	}
	return list
}

func main() {
	files := folder(os.Args[1])
	verifier, err := note.NewVerifier(strings.TrimSpace(string(files.read("vkey"))))
	must(err)
	signed, err := note.Open(files.read("checkpoint"), note.VerifierList(verifier))
	must(err)
	var name, root string
	var tree tlog.Tree
	_, err = fmt.Sscanf(signed.Text, "%s\n%d\n%s\n", &name, &tree.N, &root)
	must(err)
	tree.Hash = hashes([]string{root})[0]
	reader := tlog.TileHashReader(tree, files)

	var oldRoot tlog.Hash
	count := 0
	lines := bufio.NewScanner(os.Stdin)
	for ; lines.Scan(); count++ {
		words := strings.Fields(lines.Text())
		var number int64
		_, err = fmt.Sscan(words[1], &number)
		must(err)
		list := hashes(words[2:])
		switch words[0] {
		case "leaf":
			must(tlog.CheckRecord(list[1:], tree.N, tree.Hash, number, list[0]))
			there, err := reader.ReadHashes([]int64{tlog.StoredHashIndex(0, number)})
			must(err)
			if there[0] != list[0] {
				log.Fatalf("leaf %d: the tiles have another hash", number)
			}
		case "old":
			oldRoot = list[0]
		case "grown":
			must(tlog.CheckTree(list, tree.N, tree.Hash, number, oldRoot))
		}
	}
	fmt.Println(tree.N, "leaves,", count, "lines checked")
}
