import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.util.Scanner;

/** Runs batches and server-side prepared statements with pgJDBC, at each HOST:PORT argument. */
public class Jdbc {
    public static void main(String[] servers) throws Exception {
        String password = new Scanner(System.in).nextLine();
        for (String server : servers) {
            String url = "jdbc:postgresql://" + server + "/app?sslmode=verify-ca&sslrootcert="
                + System.getenv("PGSSLROOTCERT");
            try (Connection connection = DriverManager.getConnection(url, "app", password)) {
                connection.setAutoCommit(false);
                for (int round = 0; round < 10; round++) {
                    insertAndCount(connection);
                }
            }
        }
    }

    private static void insertAndCount(Connection connection) throws Exception {
        try (PreparedStatement insert = connection.prepareStatement("insert into items values (?)");
            PreparedStatement count = connection.prepareStatement("select count(*) from items where n = ?")) {
            insert.setInt(1, 99);
            insert.addBatch();
            insert.addBatch();
            insert.executeBatch();
            count.setInt(1, 99);
            ResultSet rows = count.executeQuery();
            if (!rows.next() || rows.getInt(1) != 2) {
                throw new AssertionError("the batch did not insert two rows");
            }
        }
        connection.rollback();
    }
}
