import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.util.StringJoiner;

/** Prints what a database browser asks a JDBC driver, one row a line. The argument is the URL. */
public class Metadata {
    public static void main(String[] arguments) throws SQLException {
        try (Connection connection = DriverManager.getConnection(arguments[0])) {
            DatabaseMetaData metadata = connection.getMetaData();
            System.out.println("product " + metadata.getDatabaseProductName() + " " + connection.getSchema());
            System.out.println("names " + metadata.getMaxColumnNameLength());
            print("schema", metadata.getSchemas());
            print("table", metadata.getTables(null, "public", "%", new String[] {"TABLE", "VIEW"}));
            print("column", metadata.getColumns(null, "public", "%", "%"));
            for (String table : new String[] {"authors", "books", "Shelf Places"}) {
                print("key", metadata.getPrimaryKeys(null, "public", table));
                print("imported", metadata.getImportedKeys(null, "public", table));
                print("exported", metadata.getExportedKeys(null, "public", table));
                print("index", metadata.getIndexInfo(null, "public", table, false, true));
                print("identifier", metadata.getBestRowIdentifier(null, "public", table, 0, false));
            }
            print("function", metadata.getFunctions(null, "public", "%"));
            print("procedure", metadata.getProcedures(null, "public", "%"));
            print("udt", metadata.getUDTs(null, "public", "%", null));
            print("type", metadata.getTypeInfo());
            print("catalog", metadata.getCatalogs());
            query(connection);
        }
    }

    private static void query(Connection connection) throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement("SELECT * FROM books WHERE author_id = ? ORDER BY id")) {
            // From its fifth run on, the driver prepares a statement on the server and reads binary values.
            for (int run = 0; run < 6; run++) {
                statement.setInt(1, 1);
                print("row", statement.executeQuery());
            }
            ResultSetMetaData columns = statement.getMetaData();
            for (int at = 1; at <= columns.getColumnCount(); at++) {
                System.out.println("result " + columns.getColumnName(at) + " " + columns.getColumnType(at));
            }
        }
    }

    private static void print(String kind, ResultSet rows) throws SQLException {
        try (rows) {
            ResultSetMetaData columns = rows.getMetaData();
            while (rows.next()) {
                StringJoiner line = new StringJoiner("|", kind + " ", "");
                for (int at = 1; at <= columns.getColumnCount(); at++) {
                    boolean isStatistic = columns.getColumnName(at).matches("(?i)cardinality|pages");
                    line.add(isStatistic ? "" : String.valueOf(rows.getObject(at)));
                }
                System.out.println(line);
            }
        }
    }
}
