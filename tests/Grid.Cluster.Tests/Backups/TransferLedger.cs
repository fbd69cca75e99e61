using System.Collections.Concurrent;
using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.Backups;

/// <summary>Runs transfers that each also write a ledger entry, and checks restored copies against their history.</summary>
internal sealed class TransferLedger(IGrid grid)
{
    private const int Accounts = 100;

    private static readonly TimeSpan MaxLag = TimeSpan.FromSeconds(15);

    private readonly ConcurrentDictionary<string, Transfer> _history = new();

    public int Acknowledged => _history.Values.Count(static transfer => transfer.Acknowledged is not null);

    public async Task RunAsync(int worker, CancellationToken stop)
    {
        Random random = new(worker);
        for (int number = 0; !stop.IsCancellationRequested; number++)
        {
            string id = $"{worker}.{number}";
            int from = random.Next(Accounts);
            Transfer transfer = new($"{from}", $"{(from + random.Next(1, Accounts)) % Accounts}", random.Next(1, 1000), DateTimeOffset.UtcNow);
            _history[id] = transfer;
            GridBatch batch = new();
            batch.Increment(grid.GetKeyspace<string, long>("balances"), transfer.From, -transfer.Amount);
            batch.Increment(grid.GetKeyspace<string, long>("balances"), transfer.To, transfer.Amount);
            batch.Increment(grid.GetKeyspace<string, long>("ledger"), id, transfer.Amount);
            try
            {
                await batch.ExecuteAsync(cancellationToken: TestContext.Current.CancellationToken);
                _history[id] = transfer with { Acknowledged = DateTimeOffset.UtcNow };
            }
            catch (GridException)
            {
                // The outcome is unknown, so a restore may have the transfer or not.
            }

            await Task.Delay(40, CancellationToken.None);
        }
    }

    /// <summary>Checks the keyspaces with a suffix, and returns the age at that time of the oldest missing transfer.</summary>
    public async Task<TimeSpan> CheckAsync(string suffix, DateTimeOffset time)
    {
        Dictionary<string, long> balances = await ReadAsync($"balances{suffix}");
        Dictionary<string, long> ledger = await ReadAsync($"ledger{suffix}");
        Assert.Equal(0, balances.Values.Sum());
        foreach ((string id, long amount) in ledger)
        {
            Transfer transfer = _history[id];
            Assert.True(transfer.Began <= time, $"Transfer {id} began after {time:O}.");
            balances[transfer.From] += amount;
            balances[transfer.To] -= amount;
        }

        Assert.All(balances, static account => Assert.Equal(0, account.Value));
        TimeSpan lag = _history.Where(one => !ledger.ContainsKey(one.Key)).Max(one => time - one.Value.Acknowledged) ?? TimeSpan.Zero;
        Assert.True(lag <= MaxLag, $"A transfer that was acknowledged {lag} before {time:O} is missing.");
        return lag;
    }

    private async Task<Dictionary<string, long>> ReadAsync(string keyspace) => await grid.GetKeyspace<string, long>(keyspace)
        .ScanAsync(cancellationToken: TestContext.Current.CancellationToken)
        .ToDictionaryAsync(static entry => entry.Key, static entry => entry.Value);

    private sealed record Transfer(string From, string To, long Amount, DateTimeOffset Began, DateTimeOffset? Acknowledged = null);
}
