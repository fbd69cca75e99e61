using System.Data;
using System.Data.Common;
using System.Net.Sockets;
using Grid.Client;
using Grid.Formats.Stores;

namespace Grid.EntityFrameworkCore.Databases;

/// <summary>
/// Tells the failures that particular rows cause from all others. An outage must never count as one of them, because Grid would set valid
/// entries aside.
/// </summary>
internal static class DatabaseErrors
{
    /// <summary>Returns the outcome of a failure on an open connection if a row has caused it, and otherwise null.</summary>
    /// <remarks>Without an error of the database or of I/O, the cause is a converter, the change tracker or a save hook.</remarks>
    public static SaveOutcome? Classify(Exception failure) =>
        Causes(failure).Any(IsEnvironmental) ? ClassifyResponse(failure) : SaveOutcome.Rejected;

    /// <summary>Like <see cref="Classify"/>, for only the database's responses. After a commit, only those prove a rollback.</summary>
    public static SaveOutcome? ClassifyResponse(Exception failure) => Causes(failure).OfType<DbException>().FirstOrDefault() is not { } error
        ? null
        : error.GetType().Name switch
        {
            "SqliteException" => OfSqlite(CodeOf(error, "SqliteExtendedErrorCode")),
            "MySqlException" => OfMySql(CodeOf(error, "Number")) ?? OfSqlState(error.SqlState),
            "SqlException" => OfSqlServer(CodeOf(error, "Number")),
            _ => OfSqlState(error.SqlState),
        };

    public static bool IsMissingTable(DbException failure) => failure.SqlState is "42P01" or "42S02"
        || (failure.GetType().Name, CodeOf(failure, "Number")) is ("MySqlException", 1146) or ("SqlException", 208)
        || failure.Message.Contains("no such table", StringComparison.Ordinal);

    /// <summary>
    /// Returns the cause on one line, without the messages of EF Core's wrappers and the details, which can contain row data.
    /// </summary>
    public static string Describe(Exception failure)
    {
        Exception cause = Causes(failure).FirstOrDefault(static cause => cause is DbException or DataException) ?? failure.GetBaseException();
        string message = cause.Message.Split('\n')[0].TrimEnd();
        return cause is DbException { InnerException: { } inner } ? $"{message}: {inner.GetBaseException().Message}" : message;
    }

    /// <summary>Classifies the codes of the SQL standard and of PostgreSQL.</summary>
    private static SaveOutcome? OfSqlState(string? state) => state switch
    {
        // Restricted deletes, foreign keys, unique constraints and exclusion constraints.
        "23001" or "23503" or "23505" or "23P01" => SaveOutcome.Blocked,

        // Serialization failures, deadlocks and lock timeouts.
        "40001" or "40P01" or "55P03" => SaveOutcome.Locked,

        // Invalid data, other constraints, check options, errors of triggers, generated columns and oversized index entries.
        ['2', '2' or '3' or '7', ..] or ['4', '4' or '5', ..] or ['P', '0', ..] or "09000" or "40002" or "428C9" or "54000" =>
            SaveOutcome.Rejected,
        _ => null,
    };

    private static SaveOutcome? OfSqlite(int extendedCode) => extendedCode switch
    {
        // Foreign keys, triggers, which include restricted deletes, primary keys and unique constraints.
        787 or 1811 or 1555 or 2067 => SaveOutcome.Blocked,

        // Oversized values, other constraints and mismatched types.
        _ => (extendedCode & 0xFF) is 18 or 19 or 20 ? SaveOutcome.Rejected : null,
    };

    private static SaveOutcome? OfMySql(int number) => number switch
    {
        // Duplicates and foreign keys.
        1022 or 1062 or 1169 or 1586 or 1761 or 1762 or 1859 or 1216 or 1217 or 1451 or 1452 => SaveOutcome.Blocked,

        // Lock timeouts and deadlocks.
        1205 or 1213 or 3572 => SaveOutcome.Locked,

        // Nulls, missing defaults, and values that are out of range, too long or malformed.
        1048 or 1364 or 1118 or 1264 or 1265 or 1292 or 1365 or 1366 or 1406 or 1416 or 1690 or 3140 or 3157 or 3988 =>
            SaveOutcome.Rejected,

        // Values without a partition, cascades that are too deep, and values that a character set or an index cannot hold.
        1526 or 3008 or 3854 or 3903 => SaveOutcome.Rejected,

        // Check options, signals of triggers, generated columns, and the check constraints of MySQL and MariaDB.
        1369 or 1644 or 3105 or 3819 or 4025 => SaveOutcome.Rejected,
        _ => null,
    };

    private static SaveOutcome? OfSqlServer(int number) => number switch
    {
        // Foreign keys, which share their number with check constraints, and duplicates.
        547 or 2601 or 2627 => SaveOutcome.Blocked,

        // Deadlocks, lock timeouts and snapshot conflicts.
        1205 or 1222 or 3960 => SaveOutcome.Locked,

        // Nulls, overflows, failed conversions, truncation, and oversized rows and index entries.
        515 or 681 or 220 or 232 or 241 or 242 or 245 or 8114 or 8115 or 8134 or 2628 or 8152 or 511 or 576 or 611 or 1946 =>
            SaveOutcome.Rejected,

        // Further overflows, rules, computed columns, and invalid arguments in the expressions of triggers and columns.
        244 or 248 or 517 or 535 or 542 or 513 or 271 or 536 or 537 => SaveOutcome.Rejected,

        // Identity inserts and their missing permission, check options, and the rollbacks and errors of triggers.
        544 or 545 or 1088 or 550 or 3609 or >= 50_000 => SaveOutcome.Rejected,
        _ => null,
    };

    private static bool IsEnvironmental(Exception cause) => cause is DbException or DataException or IOException or SocketException
        or HttpRequestException or TimeoutException or OperationCanceledException or ObjectDisposedException or OutOfMemoryException
        or GridException;

    private static IEnumerable<Exception> Causes(Exception failure)
    {
        for (Exception? cause = failure; cause is not null; cause = cause.InnerException)
            yield return cause;
    }

    /// <summary>Reads the error code of a driver that this package does not reference.</summary>
    private static int CodeOf(DbException failure, string property) => failure.GetType().GetProperty(property)?.GetValue(failure) as int? ?? 0;
}
