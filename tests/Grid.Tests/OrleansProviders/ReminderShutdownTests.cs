using Grid.OrleansProviders;
using Grid.Tests.Client;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.OrleansProviders;

/// <summary>Range reads of the reminder table while no shard answers, as when all silos stop.</summary>
public sealed class ReminderShutdownTests : IDisposable
{
    private readonly SimulatedCluster _cluster = new(seed: 1);
    private readonly ShutdownMonitor _shutdown = new(static () => false);
    private readonly GridReminderTable _table;

    public ReminderShutdownTests()
    {
        _table = new GridReminderTable(_cluster.Grid, _shutdown);

        // Connect first, so that a lost request has an unknown outcome.
        _cluster.Get(_cluster.Grid.GetKeyspace("a").ExistsAsync("a"u8, cancellationToken: Token));
        _cluster.Get(new ValueTask<ReminderTableData>(_table.ReadRows(0, 0, Token)));
        _cluster.FaultRates = FaultRates.None with { Lost = 1 };
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _shutdown.Dispose();

    [Fact]
    public void A_canceled_read_ends_and_is_not_retried()
    {
        using CancellationTokenSource canceled = new();
        Task<ReminderTableData> read = _table.ReadRows(0, 0, canceled.Token);
        _cluster.Run(1000);
        canceled.Cancel();
        Assert.ThrowsAny<OperationCanceledException>(() => _cluster.Get(new ValueTask<ReminderTableData>(read), withinMs: 1000));
        _cluster.Run(1000);
        int calls = _cluster.Calls;
        _cluster.Run(10_000);
        Assert.Equal(calls, _cluster.Calls);
    }

    [Fact]
    public async Task The_reads_of_a_stopping_silo_end_without_an_error()
    {
        SiloLifecycleSubject lifecycle = new(NullLogger<SiloLifecycleSubject>.Instance);
        _shutdown.Participate(lifecycle);
        await lifecycle.OnStart(Token);
        Task<ReminderTableData> read = _table.ReadRows(0, 0, Token);
        _cluster.Run(1000);
        Assert.False(read.IsCompleted);

        await lifecycle.OnStop(Token);
        Assert.Empty(_cluster.Get(new ValueTask<ReminderTableData>(read), withinMs: 1000).Reminders);
        Assert.Empty((await _table.ReadRows(0, 0, Token)).Reminders);
    }
}
