using Grid.Harness.Processes;
using Grid.Server;
using Npgsql;

namespace Grid.Harness.Bench.Transactions;

/// <summary>Accounts in PostgreSQL with synchronous standbys. A transfer is one prepared call of a stored function.</summary>
internal sealed class PostgreSqlBank(PostgreSqlProcess server, int accounts, int standbys) : IBank
{
    private const int Connections = 64;
    private const int BufferBytesPerAccount = 128;

    // Updating the lower number first prevents deadlocks, which PostgreSQL would detect only after a second.
    private const string Function = """
        CREATE FUNCTION transfer(payer integer, payee integer) RETURNS void LANGUAGE plpgsql AS $$
        BEGIN
            UPDATE accounts SET balance = balance + sign(payer - payee)::bigint WHERE id = least(payer, payee);
            UPDATE accounts SET balance = balance - sign(payer - payee)::bigint WHERE id = greatest(payer, payee);
        END $$
        """;

    private readonly NpgsqlDataSource _source = NpgsqlDataSource.Create(
        $"{server.ConnectionString};Maximum Pool Size={Connections};Max Auto Prepare=8;Auto Prepare Min Usages=1;No Reset On Close=true;" +
        "SSL Mode=Disable;GSS Encryption Mode=Disable;Timeout=60;Command Timeout=600");

    public string Name => "postgresql";

    public string Settings =>
        $"SERIALIZABLE; copies: {1 + standbys}; acknowledged when every copy has passed the WAL to its operating system " +
        "(synchronous_commit=remote_write); never flushed to disk (fsync=off)";

    public int Accounts => accounts;

    public int MaxOutstanding => Connections;

    /// <summary>Starts a server and its standbys, whose buffers hold the table and its index.</summary>
    public static async Task<IBank> StartAsync(int accounts, int standbys, string folder, CancellationToken cancellation)
    {
        // The last line keeps checkpoints, page images and the logging of serialization failures out of the measurement.
        string[] settings =
        [
            $"shared_buffers={128 + ((long)accounts * BufferBytesPerAccount >> 20)}MB", $"max_connections={Connections + 10}",
            "default_transaction_isolation=serializable", $"synchronous_standby_names={(standbys == 0 ? "" : $"FIRST {standbys} (*)")}",
            "synchronous_commit=remote_write", "fsync=off", "hot_standby=off", "jit=off",
            "max_wal_size=8GB", "checkpoint_timeout=1h", "full_page_writes=off", "log_min_messages=log", "log_min_error_statement=panic",
        ];
        return new PostgreSqlBank(await PostgreSqlProcess.StartAsync(folder, settings, cancellation, standbys), accounts, standbys);
    }

    public async Task LoadAsync(CancellationToken cancellation)
    {
        // The free space lets an update stay in its page and leave the index unchanged.
        await ExecuteAsync("CREATE TABLE accounts (id integer NOT NULL, balance bigint NOT NULL) WITH (fillfactor = 90)", cancellation);
        await ExecuteAsync($"INSERT INTO accounts SELECT generate_series(0, {accounts - 1}), 0", cancellation);
        await ExecuteAsync("ALTER TABLE accounts ADD PRIMARY KEY (id)", cancellation);
        await ExecuteAsync(Function, cancellation);
        await ExecuteAsync("VACUUM (FREEZE, ANALYZE) accounts", cancellation);
        if ((long?)await ExecuteAsync("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'", cancellation) != standbys)
            throw new CommandException(ExitCode.Failed, "a PostgreSQL standby is not synchronous. To skip PostgreSQL, use --no-postgres.");
    }

    public async ValueTask TransferAsync(int from, int to)
    {
        await using NpgsqlCommand command = _source.CreateCommand("SELECT transfer($1, $2)");
        command.Parameters.Add(new NpgsqlParameter<int> { TypedValue = from });
        command.Parameters.Add(new NpgsqlParameter<int> { TypedValue = to });
        while (true)
        {
            try
            {
                await command.ExecuteNonQueryAsync();
                return;
            }
            catch (PostgresException failure) when (failure.SqlState == PostgresErrorCodes.SerializationFailure)
            {
                continue;
            }
        }
    }

    public async Task<long[]> ReadBalancesAsync(CancellationToken cancellation) =>
        (long[])(await ExecuteAsync("SELECT array_agg(balance ORDER BY id) FROM accounts", cancellation))!;

    public TimeSpan? ReadCpuTime() => server.ReadCpuTime();

    public async ValueTask DisposeAsync()
    {
        await _source.DisposeAsync();
        await server.DisposeAsync();
    }

    private async Task<object?> ExecuteAsync(string sql, CancellationToken cancellation)
    {
        await using NpgsqlCommand command = _source.CreateCommand(sql);
        return await command.ExecuteScalarAsync(cancellation);
    }
}
