using System.Globalization;
using System.Net.Sockets;
using Grid.Client;
using Grid.Testing;
using Grid.WorkQueues;
using Xunit;

namespace Grid.Cluster.Tests.Disks;

/// <summary>Transfers, Redis transactions, jobs and unique values, with the number of each that was acknowledged.</summary>
/// <param name="respPort">The Redis port of a silo.</param>
internal sealed class KillLoad(int respPort)
{
    private const int Accounts = 24;
    private const int MinProgress = 3;

    private static readonly string[] AccountKeys = [.. Enumerable.Range(0, Accounts).Select(static account => $"account:{account}")];

    private readonly Counter[] _transfers = [new("transfers:0"), new("transfers:1"), new("transfers:2")];
    private readonly Counter _multis = new("multis");
    private readonly Counter _orders = new("orders");
    private readonly Counter _owners = new("owners");

    private Counter[] All => [.. _transfers, _multis, _orders, _owners];

    /// <summary>Runs until every kind of write has made progress and a further time has passed, and then calls the kill.</summary>
    public async Task RunAsync(IGrid grid, TimeSpan duration, Action kill)
    {
        await OwnersOf(grid).CreateUniqueIndexAsync(static owner => owner.Email);
        using CancellationTokenSource stop = new();
        long[] before = [.. All.Select(static counter => counter.Acknowledged)];
        Task[] workers =
        [
            .. _transfers.Select(counter => RepeatAsync(counter, () => TransferAsync(grid, counter, stop.Token), stop.Token)),
            RepeatAsync(_orders, () => OrderAsync(grid, stop.Token), stop.Token),
            RepeatAsync(_owners, () => MoveEmailAsync(grid, stop.Token), stop.Token),
            Task.Factory.StartNew(RunMultis, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default),
        ];
        await Until.TrueAsync(() => All.Zip(before).All(static pair => pair.First.Acknowledged >= pair.Second + MinProgress), ToString);
        await Task.Delay(duration);
        kill();
        await stop.CancelAsync();
        await Task.WhenAll(workers);
    }

    public async Task VerifyAsync(IGrid grid, string moment)
    {
        foreach (Counter counter in _transfers.Append(_orders))
            counter.Expect((await NumbersOf(grid).GetAsync(counter.Key)).OrElse(0), moment);
        long total = (await NumbersOf(grid).GetManyAtomicAsync(AccountKeys)).Sum(static balance => balance.OrElse(0));
        Assert.True(total == 0, $"{moment}, the accounts add up to {total}.");

        WorkQueueStatus jobs = await JobsOf(grid).GetStatusAsync();
        Assert.True(jobs.Ready + jobs.Delayed == _orders.Acknowledged, $"{moment}, {_orders.Acknowledged} orders have {jobs}.");

        // Between a delete and the next set, the address has no owner.
        long[] owners = await OwnersOf(grid).ScanAsync().Select(static entry => entry.Key).ToArrayAsync();
        Assert.True(owners.Length <= 1, $"{moment}, the keys {string.Join(", ", owners)} have one unique value.");
        if (owners is [long owner])
            _owners.Expect(owner, moment);

        using TcpClient socket = new("127.0.0.1", respPort);
        List<object?> values = (List<object?>)Talk(socket).Call(["MGET", _multis.Key, .. AccountKeys])!;
        long[] numbers = [.. values.Select(static value => value is byte[] text ? long.Parse(text, CultureInfo.InvariantCulture) : 0)];
        _multis.Expect(numbers[0], moment);
        Assert.True(numbers[1..].Sum() == 0, $"{moment}, the accounts of MULTI add up to {numbers[1..].Sum()}.");
    }

    public override string ToString() => string.Join(", ", All.Select(static counter => $"{counter.Key} {counter.Acknowledged} {counter.Failure}"));

    private static IKeyspace<string, long> NumbersOf(IGrid grid) => grid.GetKeyspace<string, long>("numbers");

    private static IKeyspace<long, Owner> OwnersOf(IGrid grid) => grid.GetKeyspace<long, Owner>("owners");

    private static WorkQueue<string> JobsOf(IGrid grid) => grid.GetWorkQueue<string>("orders");

    private static string AnyAccount() => AccountKeys[Random.Shared.Next(Accounts)];

    private static RedisTalk Talk(TcpClient socket) => new(new BufferedStream(socket.GetStream()));

    /// <summary>Ends at the first failure, so that at most one write of each counter is indeterminate.</summary>
    private static async Task RepeatAsync(Counter counter, Func<Task> write, CancellationToken stop)
    {
        try
        {
            while (!stop.IsCancellationRequested)
            {
                await write().WaitAsync(stop);
                counter.Acknowledged++;
            }
        }
        catch (Exception failure) when (failure is GridException or OrleansException or OperationCanceledException)
        {
            counter.Failure = stop.IsCancellationRequested ? null : failure.Message;
        }
    }

    private static async Task TransferAsync(IGrid grid, Counter counter, CancellationToken stop)
    {
        GridBatch batch = new();
        batch.Increment(NumbersOf(grid), AnyAccount(), -1);
        batch.Increment(NumbersOf(grid), AnyAccount(), 1);
        batch.Increment(NumbersOf(grid), counter.Key, 1);
        await batch.ExecuteAsync(cancellationToken: stop);
    }

    private async Task OrderAsync(IGrid grid, CancellationToken stop) => await grid.RunTransactionAsync(
        async tx =>
        {
            long orders = (await tx.GetAsync(NumbersOf(grid), _orders.Key)).OrElse(0);
            tx.Set(NumbersOf(grid), _orders.Key, orders + 1);
            JobsOf(grid).Enqueue(tx, $"order {orders}");
        },
        cancellationToken: stop);

    /// <summary>The new owner's write depends on a delete in another shard.</summary>
    private async Task MoveEmailAsync(IGrid grid, CancellationToken stop)
    {
        await OwnersOf(grid).DeleteAsync(_owners.Acknowledged, cancellationToken: stop);
        await OwnersOf(grid).SetAsync(_owners.Acknowledged + 1, new Owner("ada@example.com"), cancellationToken: stop);
    }

    private void RunMultis()
    {
        try
        {
            using TcpClient socket = new("127.0.0.1", respPort);
            RedisTalk redis = Talk(socket);
            while (redis.CallMany([["MULTI"], ["DECR", AnyAccount()], ["INCR", AnyAccount()], ["INCR", _multis.Key], ["EXEC"]])[^1] is not null)
                _multis.Acknowledged++;
        }
        catch (Exception failure) when (failure is IOException or SocketException or InvalidOperationException)
        {
            _multis.Failure = failure.Message;
        }
    }

    internal sealed record Owner(string Email);

    private sealed class Counter(string key)
    {
        public string Key => key;

        public long Acknowledged { get; set; }

        public string? Failure { get; set; }

        /// <summary>The write that was in flight at the kill may have been applied.</summary>
        public void Expect(long found, string moment)
        {
            Assert.True(found - Acknowledged is 0 or 1, $"{moment}, {key} is {found}, and {Acknowledged} was acknowledged.");
            Acknowledged = found;
        }
    }
}
