// Prints the address of an interface that flannel would use in K3s, which is the first that its library returns.
package main

import (
	"fmt"
	"log"
	"net"
	"os"

	"github.com/flannel-io/flannel/pkg/ip"
)

func main() {
	link, err := net.InterfaceByName(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	addresses, err := ip.GetInterfaceIP4Addrs(link)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(addresses[0])
}
