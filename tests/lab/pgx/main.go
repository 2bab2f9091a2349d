// Prints the result of the query in its argument, from the database in the variable URL.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/jackc/pgx/v5"
)

func main() {
	var result string
	connection, err := pgx.Connect(context.Background(), os.Getenv("URL"))
	if err == nil {
		err = connection.QueryRow(context.Background(), os.Args[1]).Scan(&result)
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result)
}
