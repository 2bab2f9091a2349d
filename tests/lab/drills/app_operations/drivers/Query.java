import java.sql.DriverManager;

public class Query {
    public static void main(String[] arguments) throws Exception {
        try (var connection = DriverManager.getConnection(System.getenv("URL"))) {
            var rows = connection.createStatement().executeQuery(arguments[0]);
            rows.next();
            System.out.println(rows.getString(1));
        }
    }
}
