using System.Data.Common;
using System.Globalization;
using System.Net;
using Grid.Server.Configuration;
using Npgsql;

namespace Grid.Server.Stores;

/// <summary>Accesses the PostgreSQL metadata store specified by <c>Clustering:ConnectionString</c>.</summary>
internal static class PostgreSqlStore
{
    /// <summary>The ADO.NET invariant name of the driver.</summary>
    public const string Invariant = "Npgsql";

    /// <summary>The default connection pool size per silo. It is small because many silos share the server's connection limit.</summary>
    private const int PoolSizeMax = 16;

    /// <summary>
    /// The default statement timeout. Only a timeout detects a server whose machine has disappeared, and the driver's 30 s is too long for
    /// a takeover. Grid's statements take milliseconds.
    /// </summary>
    private const int CommandTimeoutSeconds = 5;

    /// <summary>
    /// The default connection timeout. The driver cancels a timed-out statement over a new connection and blocks a thread for up to twice
    /// this time. With the driver's 15 s, an unreachable server would block threads for half a minute, just when silos may be failing too.
    /// </summary>
    private const int ConnectTimeoutSeconds = 5;

    /// <summary>
    /// The default lifetime of idle connections. Startup needs many connections and normal operation one or two. If the server's machine
    /// disappears, each leftover connection costs a statement its full timeout.
    /// </summary>
    private const int IdleSeconds = 4;

    /// <summary>Parses a connection string and applies the defaults. Returns null if it is invalid or has no host.</summary>
    public static NpgsqlConnectionStringBuilder? TryParse(string connection)
    {
        try
        {
            NpgsqlConnectionStringBuilder builder = new(connection);
            if (string.IsNullOrEmpty(builder.Host))
                return null;
            if (!Names(connection, "Maximum Pool Size", "MaxPoolSize"))
                builder.MaxPoolSize = PoolSizeMax;
            if (!Names(connection, "Command Timeout", "CommandTimeout"))
                builder.CommandTimeout = CommandTimeoutSeconds;
            if (!Names(connection, "Timeout"))
                builder.Timeout = ConnectTimeoutSeconds;
            if (!Names(connection, "Connection Idle Lifetime", "ConnectionIdleLifetime", "Connection Pruning Interval", "ConnectionPruningInterval"))
                (builder.ConnectionIdleLifetime, builder.ConnectionPruningInterval) = (IdleSeconds, IdleSeconds / 4);
            if (string.IsNullOrEmpty(builder.ApplicationName))
                builder.ApplicationName = "grid";
            return builder;
        }
        catch (ArgumentException)
        {
            return null;
        }
    }

    /// <summary>Returns the connection string with the defaults applied.</summary>
    public static string Connection(string connection) => TryParse(connection)!.ConnectionString;

    /// <summary>Validates a connection string. Compiling a call of <see cref="TryParse"/> would load the driver in every silo.</summary>
    public static bool CanParse(string connection) => TryParse(connection) is not null;

    /// <summary>Returns the server and database of a connection string, without secrets.</summary>
    public static string Server(string connection)
    {
        NpgsqlConnectionStringBuilder builder = TryParse(connection)!;
        return string.Create(CultureInfo.InvariantCulture, $"{builder.Host}:{builder.Port}/{builder.Database ?? builder.Username}");
    }

    /// <summary>Checks that the database is reachable and writable, and creates any missing tables.</summary>
    /// <exception cref="CommandException">The database is unreachable or read-only, or the tables cannot be created.</exception>
    public static async Task PrepareAsync(string connection, string key = ClusteringSettings.ConnectionKey)
    {
        try
        {
            await using NpgsqlDataSource source = NpgsqlDataSource.Create(Connection(connection));
            await using NpgsqlConnection open = await source.OpenConnectionAsync();
            await CheckWritesAsync(open, connection, key);
            await PostgreSqlTables.CreateAsync(open);
        }
        catch (PostgresException refused)
        {
            throw new CommandException(
                ExitCode.Failed,
                $"PostgreSQL at {Server(connection)} ({key}) rejected the request: {refused.MessageText} ({refused.SqlState}). The user " +
                    $"must be able to log in, and to create tables in its schema unless they already exist.",
                refused);
        }
        catch (DbException failure)
        {
            throw new CommandException(
                ExitCode.Unreachable,
                $"PostgreSQL at {Server(connection)} ({key}) is unreachable: {Root(failure).Message.TrimEnd('.')}. Start it, or correct " +
                    $"the connection string.",
                failure);
        }
    }

    /// <summary>Returns the highest generation recorded in the membership table for an endpoint, or 0 if there is none.</summary>
    /// <remarks>Uses the query of the Orleans provider, because a database set up with the Orleans scripts has different tables.</remarks>
    public static async Task<int> LastGenerationAsync(string connection, string clusterId, IPEndPoint silo)
    {
        await using NpgsqlDataSource source = NpgsqlDataSource.Create(Connection(connection));
        await using NpgsqlCommand find = source.CreateCommand("SELECT QueryText FROM OrleansQuery WHERE QueryKey = 'MembershipReadAllKey'");
        await using NpgsqlCommand ask = source.CreateCommand((string)(await find.ExecuteScalarAsync())!);
        ask.Parameters.Add(new NpgsqlParameter("DeploymentId", clusterId));
        await using NpgsqlDataReader members = await ask.ExecuteReaderAsync();
        int last = 0;
        while (await members.ReadAsync())
        {
            // A cluster without silos returns one row that contains only its version.
            if (members["Address"] is string address && address == silo.Address.ToString() && (int)members["Port"] == silo.Port)
                last = Math.Max(last, (int)members["Generation"]);
        }

        return last;
    }

    /// <summary>Creates the exception for a standby or read-only server.</summary>
    private static CommandException ReadOnlyStoreError(string connection, string key, bool isStandby) => new(
        ExitCode.Failed,
        isStandby
            ? $"PostgreSQL at {Server(connection)} ({key}) is a read-only standby. Specify its primary, or list all servers with Target " +
                $"Session Attributes=primary (Host=db-a,db-b;Target Session Attributes=primary;...)."
            : $"PostgreSQL at {Server(connection)} ({key}) is read-only for this user: default_transaction_read_only is on. Managed " +
                $"services enable it when the disk is full. Free up space, or turn it off for the database and the user.");

    private static async Task CheckWritesAsync(NpgsqlConnection open, string connection, string key)
    {
        await using NpgsqlCommand ask = new("SELECT pg_is_in_recovery(), current_setting('transaction_read_only')", open);
        await using NpgsqlDataReader answer = await ask.ExecuteReaderAsync();
        await answer.ReadAsync();
        if (answer.GetBoolean(0) || answer.GetString(1) == "on")
            throw ReadOnlyStoreError(connection, key, answer.GetBoolean(0));
    }

    private static bool Names(string connection, params string[] keys)
    {
        DbConnectionStringBuilder plain = new() { ConnectionString = connection };
        return keys.Any(plain.ContainsKey);
    }

    private static Exception Root(Exception failure) => failure.InnerException is { } inner ? Root(inner) : failure;
}
