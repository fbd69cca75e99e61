using System.Globalization;
using System.Text.Json;
using Grid.Harness.Processes;
using Npgsql;
using NpgsqlTypes;

namespace Grid.Harness.Bench.Queries;

/// <summary>Orders in a <c>jsonb</c> column of PostgreSQL, queried with prepared statements on pooled connections.</summary>
internal sealed class PostgreSqlOrderStore(PostgreSqlProcess server, int callers) : IOrderStore
{
    private const int BufferBytesPerOrder = 1024;

    // An index cannot cast text to a time. All times are in UTC, so their text sorts as they do.
    private const string Find = "SELECT doc FROM orders WHERE doc->>'customer' = $1";
    private const string Latest = "SELECT doc FROM orders WHERE doc->>'placed' <= $1 ORDER BY doc->>'placed' DESC LIMIT ";
    private const string Sum =
        "SELECT coalesce(sum((doc->'total')::numeric), 0) FROM orders WHERE doc->>'status' = $1 AND (doc->'total')::numeric > $2";

    private readonly NpgsqlDataSource _source = NpgsqlDataSource.Create(
        $"{server.ConnectionString};Maximum Pool Size={callers};Max Auto Prepare=8;Auto Prepare Min Usages=1;No Reset On Close=true;" +
        "SSL Mode=Disable;GSS Encryption Mode=Disable;Timeout=60;Command Timeout=0");

    public string Name => "postgresql";

    /// <summary>Starts a server whose buffers hold the table and its indexes.</summary>
    public static async Task<IOrderStore> StartAsync(OrderData orders, int callers, string folder, CancellationToken cancellation)
    {
        long megabytes = 128 + ((long)orders.Count * BufferBytesPerOrder >> 20);

        // The settings after the first two only shorten the load, or spare each query a compilation that it does not repay.
        string[] settings =
        [
            $"shared_buffers={megabytes}MB", $"max_connections={callers + 10}",
            "fsync=off", "wal_level=minimal", "max_wal_senders=0", "maintenance_work_mem=256MB", "jit=off",
        ];
        return new PostgreSqlOrderStore(await PostgreSqlProcess.StartAsync(folder, settings, cancellation), callers);
    }

    public async Task LoadAsync(OrderData orders, CancellationToken cancellation)
    {
        await ExecuteAsync("CREATE UNLOGGED TABLE orders (id integer PRIMARY KEY, doc jsonb NOT NULL)", cancellation);
        await using (NpgsqlConnection connection = await _source.OpenConnectionAsync(cancellation))
        await using (NpgsqlBinaryImporter import = await connection.BeginBinaryImportAsync("COPY orders FROM STDIN BINARY", cancellation))
        {
            foreach (Order order in orders.All())
            {
                await import.StartRowAsync(cancellation);
                await import.WriteAsync(order.Id, cancellation);
                await import.WriteAsync(JsonSerializer.SerializeToUtf8Bytes(order, JsonSerializerOptions.Web), NpgsqlDbType.Jsonb, cancellation);
            }

            await import.CompleteAsync(cancellation);
        }

        await ExecuteAsync("CREATE INDEX ON orders ((doc->>'customer'))", cancellation);
        await ExecuteAsync("CREATE INDEX ON orders ((doc->>'placed'))", cancellation);
        await ExecuteAsync("VACUUM (FREEZE, ANALYZE) orders", cancellation);

        // A scan of a large table bypasses the shared buffers unless its pages are already there.
        await ExecuteAsync("CREATE EXTENSION pg_prewarm", cancellation);
        await ExecuteAsync("SELECT pg_prewarm(oid) FROM pg_class WHERE relname LIKE 'orders%'", cancellation);
    }

    public Task<List<Order>> FindAsync(string customer, CancellationToken cancellation) => ReadAsync(Find, customer, cancellation);

    public Task<List<Order>> LatestAsync(DateTimeOffset until, int count, CancellationToken cancellation) =>
        ReadAsync(Latest + count, until.ToString("yyyy-MM-ddTHH:mm:sszzz", CultureInfo.InvariantCulture), cancellation);

    public async Task<decimal> SumAsync(string status, decimal above, CancellationToken cancellation)
    {
        await using NpgsqlCommand command = _source.CreateCommand(Sum);
        command.Parameters.Add(new NpgsqlParameter<string> { TypedValue = status });
        command.Parameters.Add(new NpgsqlParameter<decimal> { TypedValue = above });
        return (decimal)(await command.ExecuteScalarAsync(cancellation))!;
    }

    public TimeSpan? ReadCpuTime() => server.ReadCpuTime();

    public async ValueTask DisposeAsync()
    {
        await _source.DisposeAsync();
        await server.DisposeAsync();
    }

    private async Task ExecuteAsync(string sql, CancellationToken cancellation)
    {
        await using NpgsqlCommand command = _source.CreateCommand(sql);
        await command.ExecuteNonQueryAsync(cancellation);
    }

    private async Task<List<Order>> ReadAsync(string sql, string argument, CancellationToken cancellation)
    {
        await using NpgsqlCommand command = _source.CreateCommand(sql);
        command.Parameters.Add(new NpgsqlParameter<string> { TypedValue = argument });
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync(cancellation);
        List<Order> orders = [];
        while (await reader.ReadAsync(cancellation))
            orders.Add(JsonSerializer.Deserialize<Order>(await reader.GetFieldValueAsync<byte[]>(0, cancellation), JsonSerializerOptions.Web)!);
        return orders;
    }
}
