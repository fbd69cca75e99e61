using System.Collections.Concurrent;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.DurableStreams;
using Grid.OrleansProviders;
using Grid.Silo;
using Grid.WorkQueues;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Grid.Cluster.Tests.Backups;

public interface IDrillAccount : IGrainWithStringKey
{
    Task<int> GetBalanceAsync();

    /// <summary>Replaces the grain's reminders with one.</summary>
    Task RemindAsync(string name);
}

/// <summary>What the instances of one application have done outside the grid, which no restore takes back.</summary>
public sealed class DrillEffects
{
    public ConcurrentQueue<int> Payments { get; } = new();

    public ConcurrentQueue<int> Jobs { get; } = new();

    public ConcurrentQueue<string> Ticks { get; } = new();

    /// <summary>Whether payments are postponed, so that they stay in their stream.</summary>
    public bool IsBusy { get; set; }
}

/// <summary>Adds up payments. It is not idempotent, so a repeated or lost event shows in its balance.</summary>
[ImplicitStreamSubscription(DrillBank.Payments)]
public sealed class DrillAccount([PersistentState("payments")] IPersistentState<List<int>> payments, DrillEffects effects)
    : Grain, IDrillAccount, IStreamSubscriptionObserver, IRemindable
{
    public Task<int> GetBalanceAsync() => Task.FromResult(payments.State.Sum());

    public async Task RemindAsync(string name)
    {
        foreach (IGrainReminder reminder in await this.GetReminders())
            await this.UnregisterReminder(reminder);
        await this.RegisterOrUpdateReminder(name, DrillBank.ReminderPeriod, DrillBank.ReminderPeriod);
    }

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        effects.Ticks.Enqueue(reminderName);
        return Task.CompletedTask;
    }

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<int>().ResumeAsync(async (amount, _) =>
    {
        if (effects.IsBusy)
            throw new GridOverloadedException("The bank is busy.");
        payments.State.Add(amount);
        await payments.WriteStateAsync();
        effects.Payments.Enqueue(amount);
    });
}

/// <summary>Three instances of an application in this process, with the settings of <c>grid init --embedded</c>.</summary>
internal sealed class DrillBank : IAsyncDisposable
{
    public const string Payments = "drill-payments";
    public const int Accounts = 10;

    private readonly List<IHost> _instances;

    public DrillBank(string directory) => _instances = [.. Hosts.Select(host => Build(directory, host))];

    public static string[] Hosts { get; } = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];

    public static TimeSpan ReminderPeriod { get; } = TimeSpan.FromMilliseconds(300);

    public DrillEffects Effects { get; } = new();

    public IGrid Grid => _instances[0].Services.GetRequiredService<IGrid>();

    public IGrainFactory Grains => _instances[0].Services.GetRequiredService<IGrainFactory>();

    public IKeyspace<int, Customer> Customers => Grid.GetKeyspace<int, Customer>("customers");

    public WorkQueue<int> Letters => Grid.GetWorkQueue<int>("letters");

    public DrillTraffic Traffic => new(Grid);

    public Task StartAsync() => Task.WhenAll(_instances.Select(static instance => instance.StartAsync()));

    public IDrillAccount Account(int number) => Grains.GetGrain<IDrillAccount>($"a{number}");

    /// <summary>Publishes a payment to each account, and enqueues one job.</summary>
    public async Task PayAsync(int amount)
    {
        IStreamProvider streams = _instances[0].Services.GetRequiredKeyedService<IStreamProvider>(Payments);
        await Task.WhenAll(Enumerable.Range(0, Accounts).Select(i => streams.GetStream<int>(Payments, $"a{i}").OnNextAsync(amount)));
        await Letters.EnqueueAsync(amount);
    }

    /// <summary>Waits until all events and jobs are acknowledged, and returns the distinct balances.</summary>
    public async Task<int[]> SettleAsync()
    {
        await Until.AnswersAsync(
            "all events are handled", async () => (await Grid.GetDurableStreamAdmin(Payments).GetStatusAsync()).Lag == 0);
        await Until.AnswersAsync("all jobs are done", async () => await Letters.GetStatusAsync() is { Ready: 0, Running: 0 });
        return [.. (await Task.WhenAll(Enumerable.Range(0, Accounts).Select(i => Account(i).GetBalanceAsync()))).Distinct()];
    }

    public async Task<ulong> LockAsync()
    {
        await using HeldLock held = await Grid.GetLock("ledger").AcquireAsync();
        return held.Token;
    }

    /// <summary>Stops the last instance without a drain.</summary>
    public async Task KillOneAsync()
    {
        IHost last = _instances[^1];
        _instances.Remove(last);
        await last.StopAsync(new CancellationToken(canceled: true)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await ((IAsyncDisposable)last).DisposeAsync();
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(Enumerable.Range(0, _instances.Count).Select(_ => KillOneAsync()));

    private IHost Build(string directory, string host)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { ContentRootPath = directory });
        builder.Configuration.AddJsonFile(Path.Combine(directory, "appsettings.Production.json")).AddCommandLine(
        [
            $"--Silo:Address={host}",
            $"--Grid:DataDirectory={Path.Combine(directory, "data", host)}",
            $"--Security:Certificate={Path.Combine(directory, "grid-cluster", "silo", "silo.crt")}",
            GridProcesses.NoFreezes,
        ]);
        builder.AddGrid();
        builder.UseOrleans(static silo => silo
            .AddGridGrainStorageAsDefault()
            .UseGridReminderService()
            .AddGridDurableStreams(Payments, static streams => streams.PartitionCount = 3)
            .Configure<GridClientOptions>(static client => client.Timeout = TimeSpan.FromSeconds(30))
            .Configure<ReminderOptions>(static reminders => reminders.MinimumReminderPeriod = ReminderPeriod));
        builder.Services.AddSingleton(Effects).AddGridWorker<int, Mailer>("letters");
        builder.Services.AddGridWorker<int, DrillTraffic>(DrillTraffic.Queue);
        return builder.Build();
    }

    public sealed record Customer(string Email);

    private sealed class Mailer(DrillEffects effects) : IJobHandler<int>
    {
        public Task HandleAsync(Job<int> job, CancellationToken cancellationToken)
        {
            effects.Jobs.Enqueue(job.Value);
            return Task.CompletedTask;
        }
    }
}
