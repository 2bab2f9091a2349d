import org.flywaydb.core.Flyway;

/** Runs the migrations in the directory of the first argument, on the database of libpq's variables. */
class Migrate {
    public static void main(String[] arguments) {
        var variables = System.getenv();
        Flyway.configure()
            .dataSource("jdbc:postgresql://" + variables.get("PGHOST") + "/app", "app", variables.get("PGPASSWORD"))
            .locations("filesystem:" + arguments[0])
            .baselineOnMigrate(true)
            .load()
            .migrate();
    }
}
