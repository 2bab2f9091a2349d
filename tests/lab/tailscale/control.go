// A stand-in for Tailscale's coordination server and for Headscale, made of Tailscale's own test server
// and relay. Usage: tailscale-control ADDRESS CERTIFICATE KEY AUTH_KEY NODES
package main

import (
	"log"
	"net/http"
	"os"
	"strconv"

	"tailscale.com/derp/derpserver"
	"tailscale.com/tailcfg"
	"tailscale.com/tstest/integration/testcontrol"
	"tailscale.com/types/key"
)

func main() {
	address, certificate, privateKey, authKey, nodes := os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5]
	relay := &tailcfg.DERPNode{Name: "1a", RegionID: 1, HostName: address, IPv4: address, IPv6: "none", STUNPort: -1}
	region := &tailcfg.DERPRegion{RegionID: 1, RegionCode: "lab", Nodes: []*tailcfg.DERPNode{relay}}
	control := &testcontrol.Server{
		DERPMap:         &tailcfg.DERPMap{Regions: map[int]*tailcfg.DERPRegion{1: region}, OmitDefaultRegions: true},
		ExplicitBaseURL: "https://" + address,
		RequireAuthKey:  authKey,
		AllOnline:       true,
	}
	http.Handle("/derp", derpserver.Handler(derpserver.New(key.NewNode(), log.Printf)))
	http.HandleFunc("/derp/", derpserver.ProbeHandler)
	http.Handle("/key", control)
	http.HandleFunc("/ts2021", func(w http.ResponseWriter, r *http.Request) {
		// Unlike a real server, the test server would require the auth key from a restarted node too.
		if strconv.Itoa(control.NumNodes()) == nodes {
			control.RequireAuthKey = ""
		}
		control.ServeHTTP(w, r)
	})
	log.Fatal(http.ListenAndServeTLS(address+":443", certificate, privateKey, nil))
}
