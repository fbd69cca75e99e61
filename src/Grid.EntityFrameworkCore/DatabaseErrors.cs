using System.ComponentModel.DataAnnotations;
using System.Data;
using System.Data.Common;

namespace Grid.EntityFrameworkCore;

/// <summary>
/// Tells the failures that particular keys or values cause from all others. An outage must never count as one of them, because Grid would
/// set valid entries aside. For an unrecognized failure, the outcome is unknown, and Grid retries.
/// </summary>
internal static class DatabaseErrors
{
    private const int SqliteError = 1;
    private const int SqliteTooBig = 18;
    private const int SqliteConstraint = 19;
    private const int SqliteMismatch = 20;

    /// <summary>
    /// The SQLSTATE prefixes of invalid data, constraints, check options, exceptions that triggers raise, generated columns and index
    /// entries that are too large.
    /// </summary>
    private static readonly string[] DataStates = ["22", "23", "44", "P0001", "428C9", "54000"];

    /// <summary>SQL Server's numbers for overflows, nulls, identity inserts, constraints, duplicates and truncation.</summary>
    private static readonly int[] SqlServerDataErrors = [220, 515, 544, 547, 2601, 2627, 2628, 8115, 8152];

    /// <summary>Returns whether the database responded that the data is invalid. After a commit, only this proves a rollback.</summary>
    public static bool IsRefusal(Exception failure) => Causes(failure).OfType<DbException>().FirstOrDefault() switch
    {
        null => false,
        { SqlState: { Length: > 0 } state } => DataStates.Any(prefix => state.StartsWith(prefix, StringComparison.Ordinal)),
        var other when SqliteCodeOf(other) is { } code => code is SqliteTooBig or SqliteConstraint or SqliteMismatch,
        var other => other.GetType().Name == "SqlException" && CodeOf(other, "Number") is { } number && SqlServerDataErrors.Contains(number),
    };

    /// <summary>Returns whether the database, its driver or a converter refused the data.</summary>
    public static bool IsCausedByData(Exception failure) => Causes(failure).Any(static cause => cause is DbException)
        ? IsRefusal(failure)
        : failure.GetBaseException() is ArgumentException or InvalidCastException or OverflowException or FormatException
            or ValidationException;

    public static bool IsMissingTable(DbException failure) => failure.SqlState is "42P01" or "42S02"
        || (SqliteCodeOf(failure) == SqliteError && failure.Message.Contains("no such table", StringComparison.Ordinal));

    /// <summary>Returns the cause on one line, without the messages of EF Core's wrappers and the details, which can contain row data.</summary>
    public static string Describe(Exception failure)
    {
        Exception cause = Causes(failure).FirstOrDefault(static cause => cause is DbException or DataException) ?? failure.GetBaseException();
        string message = cause.Message.Split('\n')[0].TrimEnd();
        return cause is DbException { InnerException: { } inner } ? $"{message}: {inner.GetBaseException().Message}" : message;
    }

    private static IEnumerable<Exception> Causes(Exception failure)
    {
        for (Exception? cause = failure; cause is not null; cause = cause.InnerException)
            yield return cause;
    }

    private static int? SqliteCodeOf(DbException failure) => CodeOf(failure, "SqliteErrorCode");

    /// <summary>Reads the error code of a driver that has no SQLSTATE and that this package does not reference.</summary>
    private static int? CodeOf(DbException failure, string property) => failure.GetType().GetProperty(property)?.GetValue(failure) as int?;
}
