using System.Globalization;
using System.Net;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Grid.Server;
using Microsoft.Extensions.Hosting;
using Orleans.Serialization;
using Orleans.Storage;
using Orleans.Transactions;

namespace Grid.Harness.Bench.Transactions;

/// <summary>Accounts in grains with Orleans transactions, in silo processes without Grid. A transfer is one call from the client.</summary>
internal sealed class OrleansBank(int accounts) : IBank
{
    /// <summary>The hidden command that runs <see cref="RunSiloAsync"/>.</summary>
    public const string SiloCommand = "bench-transactions-silo";

    /// <summary>Activating a million grains would take minutes. With fewer accounts, no measured transfer pays for an activation.</summary>
    private const int MaxAccounts = 10_000;

    private const string Cluster = "orleans-bench";

    private readonly List<AnsweringProcess> _silos = [];
    private HarnessClient? _client;
    private IAccountGrain[] _grains = [];

    public string Name => "orleans";

    public string Settings => string.Create(
        CultureInfo.InvariantCulture, $"serializable; memory storage with the binary serializer and no replica; {Accounts:N0} active accounts");

    public int Accounts { get; } = Math.Min(accounts, MaxAccounts);

    public int MaxOutstanding => 64;

    /// <summary>Starts the silos and connects to them.</summary>
    /// <exception cref="CommandException">A silo did not start.</exception>
    public static async Task<IBank> StartAsync(int accounts, int silos, CancellationToken cancellation)
    {
        OrleansBank bank = new(accounts);
        try
        {
            await bank.StartSilosAsync(silos, cancellation);
            return bank;
        }
        catch (Exception failure)
        {
            await bank.DisposeAsync();
            if (failure is InvalidOperationException)
                throw new CommandException(ExitCode.Failed, failure.Message, failure);
            throw;
        }
    }

    /// <summary>Runs a silo until standard input closes.</summary>
    public static async Task<int> RunSiloAsync(int firstSiloPort, int siloPort, int gatewayPort)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { ApplicationName = "grid" });
        builder.UseOrleans(silo => silo
            .UseLocalhostClustering(siloPort, gatewayPort, new IPEndPoint(IPAddress.Loopback, firstSiloPort), Cluster, Cluster)
            .AddMemoryGrainStorageAsDefault(static storage =>
                storage.Configure<Serializer>(static (options, binary) => options.GrainStorageSerializer = new OrleansGrainStorageSerializer(binary)))
            .UseTransactions());

        // The process exits without stopping its host, because the whole cluster ends. The blocking read gets a thread of its own.
        await builder.Build().StartAsync();
        await Task.Factory.StartNew(
            static () => AnsweringProcess.ServeAsync(static _ => ""), default, TaskCreationOptions.LongRunning, TaskScheduler.Default).Unwrap();
        return ExitCode.Done;
    }

    public Task LoadAsync(CancellationToken cancellation) => ReadBalancesAsync(cancellation);

    /// <summary>Locks the lower number first, which prevents deadlocks.</summary>
    public async ValueTask TransferAsync(int from, int to) =>
        await RetryAsync(() => _grains[Math.Min(from, to)].TransferAsync(Math.Max(from, to), Math.Sign(from - to)));

    public async Task<long[]> ReadBalancesAsync(CancellationToken cancellation)
    {
        long[] balances = new long[Accounts];
        ParallelOptions options = new() { MaxDegreeOfParallelism = MaxOutstanding, CancellationToken = cancellation };
        await Parallel.ForAsync(
            0, Accounts, options, async (account, _) => await RetryAsync(async () => balances[account] = await _grains[account].GetBalanceAsync()));
        return balances;
    }

    public TimeSpan? ReadCpuTime() => ProcessCpuTime.Of(_silos.Select(static silo => silo.Id));

    public async ValueTask DisposeAsync()
    {
        if (_client is not null)
            await _client.DisposeAsync();
        await Task.WhenAll(_silos.Select(static silo => silo.DisposeAsync().AsTask()));
    }

    private static async Task RetryAsync(Func<Task> transaction)
    {
        const int MaxAttempts = 1000;
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                await transaction();
                return;
            }
            catch (OrleansTransactionAbortedException) when (attempt < MaxAttempts)
            {
                continue;
            }
            catch (Exception failure) when (failure is OrleansException or TimeoutException)
            {
                throw new CommandException(ExitCode.Failed, $"an Orleans transaction failed: {failure.Message} To skip Orleans, use --no-orleans.", failure);
            }
        }
    }

    private async Task StartSilosAsync(int count, CancellationToken cancellation)
    {
        int[] ports = FreePorts.Find(2 * count);
        for (int silo = 0; silo < count; silo++)
        {
            int[] own = [ports[0], ports[silo], ports[count + silo]];
            string[] arguments = [SiloCommand, .. own.Select(static port => port.ToString(CultureInfo.InvariantCulture))];
            _silos.Add(await AnsweringProcess.StartAsync("An Orleans silo", arguments, [], log: null, cancellation));
        }

        IPEndPoint[] gateways = [.. ports[count..].Select(static port => new IPEndPoint(IPAddress.Loopback, port))];
        _client = await HarnessClient.ConnectAsync(Cluster, gateways, static client => client.UseTransactions(), cancellation);
        _grains = [.. Enumerable.Range(0, Accounts).Select(account => _client.Grains.GetGrain<IAccountGrain>(account))];
    }
}
