using System.Data.Common;
using System.Reflection;
using Grid.EntityFrameworkCore.Databases;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;

namespace Grid.EntityFrameworkCore.Caching.Lookups;

/// <summary>The result of a <see cref="LockProbe"/>.</summary>
internal enum RowLock
{
    /// <summary>A transaction may have an uncommitted change of the row, or the row is missing.</summary>
    Held,

    Free,

    /// <summary>The result of a query can change without a lock on the row.</summary>
    Unknown,
}

/// <summary>
/// Asks the database whether a row has an uncommitted change. It neither waits for a row lock nor keeps one. Thread-safe.
/// </summary>
internal sealed class LockProbe
{
    private readonly RowMapping _mapping;

    private LockProbe(RowMapping mapping, string? sql)
    {
        _mapping = mapping;
        Sql = sql;
    }

    /// <summary>The query, which returns no row if the lock is held, and 0 if that is unknown. It is null for SQLite.</summary>
    public string? Sql { get; }

    /// <summary>Returns null for an unknown database.</summary>
    public static LockProbe? Create(SqlDialect dialect, ISqlGenerationHelper sql, RowMapping mapping)
    {
        string table = sql.DelimitIdentifier(mapping.Table.Name, mapping.Table.Schema);
        string test = string.Join(
            " AND ", mapping.Table.PrimaryKey!.Columns.Select((column, index) => $"{sql.DelimitIdentifier(column.Name)} = @k{index}"));
        return dialect switch
        {
            { IsSqlite: true } => new LockProbe(mapping, sql: null),
            { IsPostgreSql: true } => new LockProbe(mapping, ForPostgreSql(table, test)),
            { IsMySql: true } => new LockProbe(mapping, $"SELECT 1 FROM {table} WHERE {test} FOR UPDATE SKIP LOCKED"),

            // With all columns, the query cannot use only a nonclustered key, which writers do not lock.
            { IsSqlServer: true } => new LockProbe(
                mapping,
                "SELECT IIF(DATABASEPROPERTYEX(DB_NAME(), 'Updateability') = 'READ_WRITE', 1, 0), * "
                + $"FROM {table} WITH (UPDLOCK, ROWLOCK, READPAST) WHERE {test}"),
            _ => null,
        };
    }

    /// <summary>Probes a row on the connection of the query that is about to read it.</summary>
    public async ValueTask<RowLock> RunAsync(DbCommand query, object?[] key, CancellationToken cancellation)
    {
        if (Sql is null)
            return ProbeSqlite(query.Connection!);
        using DbCommand probe = query.Connection!.CreateCommand();
        probe.CommandText = Sql;
        probe.CommandTimeout = query.CommandTimeout;
        for (int i = 0; i < key.Length; i++)
            probe.Parameters.Add(_mapping.Key[i]!.GetRelationalTypeMapping().CreateParameter(probe, $"@k{i}", key[i]));
        return await probe.ExecuteScalarAsync(cancellation).ConfigureAwait(false) switch
        {
            null or DBNull => RowLock.Held,
            1 or 1L => RowLock.Free,
            _ => RowLock.Unknown,
        };
    }

    /// <summary>
    /// Locking a row writes to it. That is unnecessary if <c>xmax</c> shows that no transaction has touched this version.
    /// </summary>
    /// <remarks>A standby refuses the statement.</remarks>
    private static string ForPostgreSql(string table, string test) =>
        $"SELECT CASE WHEN row_security_active('{table.Replace("'", "''", StringComparison.Ordinal)}') THEN 0 WHEN xmax = 0 THEN 1 "
        + $"ELSE (SELECT 1 FROM {table} WHERE {test} FOR SHARE SKIP LOCKED) END FROM {table} WHERE {test}";

    /// <summary>
    /// SQLite has one write lock. A command would wait for it for at least a second, so this uses the connection's handle.
    /// </summary>
    private static RowLock ProbeSqlite(DbConnection connection)
    {
        object? handle = connection.GetType().GetProperty("Handle")?.GetValue(connection);
        MethodInfo? execute =
            handle?.GetType().Assembly.GetType("SQLitePCL.raw")?.GetMethod("sqlite3_exec", [handle.GetType(), typeof(string)]);

        // A read-only connection begins any transaction without the lock.
        MethodInfo? isReadOnly = execute?.DeclaringType!.GetMethod("sqlite3_db_readonly", [handle!.GetType(), typeof(string)]);
        if (isReadOnly?.Invoke(null, [handle, "main"]) is not 0)
            return RowLock.Unknown;
        return execute!.Invoke(null, [handle, "BEGIN IMMEDIATE; ROLLBACK"]) is 0 ? RowLock.Free : RowLock.Held;
    }
}
