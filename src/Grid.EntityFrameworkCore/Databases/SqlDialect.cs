using System.Data;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;

namespace Grid.EntityFrameworkCore.Databases;

/// <summary>The SQL that differs between databases. It recognizes their providers without a reference to their packages.</summary>
internal sealed class SqlDialect(DbContext context)
{
    private readonly string _provider = context.Database.ProviderName ?? "";
    private readonly ISqlGenerationHelper _sql = context.GetService<ISqlGenerationHelper>();

    public bool IsSqlite => _provider == "Microsoft.EntityFrameworkCore.Sqlite";

    /// <summary>MySQL's default level also locks the gaps and the other rows that a statement scans.</summary>
    public IsolationLevel Isolation => IsMySql ? IsolationLevel.ReadCommitted : IsolationLevel.Unspecified;

    /// <summary>The statement that reverts <see cref="LimitSession"/> before the connection returns to its pool, or null.</summary>
    public string? ResetSession => IsMySql ? "SET SESSION innodb_lock_wait_timeout = DEFAULT" : IsSqlServer ? "SET LOCK_TIMEOUT -1" : null;

    public bool IsPostgreSql => _provider == "Npgsql.EntityFrameworkCore.PostgreSQL";

    public bool IsSqlServer => _provider == "Microsoft.EntityFrameworkCore.SqlServer";

    public bool IsMySql => _provider.Contains("MySql", StringComparison.OrdinalIgnoreCase);

    public bool CanLockRows => IsPostgreSql || IsMySql || IsSqlServer;

    /// <summary>Makes a query of one table lock its rows until the end of the transaction.</summary>
    public string LockRows(string query) => IsSqlServer
        ? query.Insert(query.IndexOf("\nWHERE ", StringComparison.Ordinal), " WITH (UPDLOCK, ROWLOCK)")
        : $"{query} FOR {(IsPostgreSql ? "NO KEY " : "")}UPDATE";

    /// <summary>Returns the length to which the database pads a text column's values with spaces, or 0.</summary>
    public int PaddedLengthOf(IProperty column) => (IsPostgreSql || IsSqlServer)
        && column.GetRelationalTypeMapping() is { StoreTypeNameBase: "char" or "character" or "nchar", Size: { } size } ? size : 0;

    /// <summary>Returns the statement that limits a session's waits for locks, or null. MySQL's minimum is one second.</summary>
    public string? LimitSession(int lockWaitMs) =>
        IsMySql ? "SET SESSION innodb_lock_wait_timeout = 1" : IsSqlServer ? $"SET LOCK_TIMEOUT {lockWaitMs}" : null;

    /// <summary>Returns the text that precedes a transaction's first statement.</summary>
    /// <remarks>Without the idle limit, a silo that loses power would block its successor until TCP detects that, after two hours.</remarks>
    public string LimitTransaction(int lockWaitMs, TimeSpan idle) => IsPostgreSql
        ? $"SET LOCAL lock_timeout = {lockWaitMs}; SET LOCAL idle_in_transaction_session_timeout = {(long)idle.TotalMilliseconds}; "
        : "";

    /// <summary>Returns the statement that permits or forbids explicit values for a SQL Server identity key, or null for other keys.</summary>
    public string? SetIdentityInsert(IEntityType type, bool isOn) => IsSqlServer && type.FindPrimaryKey()!.Properties.Any(IsIdentity)
        ? $"SET IDENTITY_INSERT {TableOf(type)} {(isOn ? "ON" : "OFF")}"
        : null;

    public string TableOf(IEntityType type) => Escape(_sql.DelimitIdentifier(type.GetTableName()!, type.GetSchema()));

    public string ColumnOf(IEntityType type, string property) =>
        Escape(_sql.DelimitIdentifier(type.GetProperty(property).GetTableColumnMappings().First().Column.Name));

    private static bool IsIdentity(IProperty property) =>
        property.FindAnnotation("SqlServer:ValueGenerationStrategy")?.Value?.ToString() == "IdentityColumn";

    /// <summary>Raw SQL is a format string.</summary>
    private static string Escape(string identifier) =>
        identifier.Replace("{", "{{", StringComparison.Ordinal).Replace("}", "}}", StringComparison.Ordinal);
}
