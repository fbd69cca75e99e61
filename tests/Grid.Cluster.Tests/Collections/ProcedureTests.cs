using System.Collections.Concurrent;
using Grid.Client;
using Grid.Silo;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

/// <summary>The only public procedure of this assembly, which tests load by the assembly's path.</summary>
public sealed class Greeter() : GridProcedure<string, string>("greeting")
{
    protected override ValueTask<string> RunAsync(ProcedureContext context, string argument) => new($"Hello, {argument}");
}

public sealed class ProcedureTests() : InProcessTest(static options => (options.MaxProcedureOperations, options.MaxProcedureBytes) = (30, 4096))
{
    [Fact]
    public async Task A_procedure_increments_a_serialized_number()
    {
        GridHash<string, double> prices = Keys.GetHash<string, double>("{a}prices");
        await prices.SetAsync("tea", 2);
        Assert.Equal(3, await RunAsync(async context => await context.GetHash<string, double>("{a}prices").IncrementAsync("tea")));
        Assert.Equal(Found(3.0), await prices.GetAsync("tea"));
    }

    [Fact]
    public async Task A_procedure_adds_a_fraction()
    {
        await Grid.GetKeyspace<string, decimal>("keys").SetAsync(ForeignKey, 0.5m);
        Assert.Equal(75, await RunAsync(async context => (long)(100 * await context.IncrementAsync(ForeignKey, 0.25m))));
    }

    [Fact]
    public async Task A_procedure_reads_its_own_writes_in_any_keyspace_and_collection()
    {
        ulong version = (await Grid.GetKeyspace<string, long>("keys").SetAsync("{a}n", 1, SetOptions.ExpireAfter(Hour))).Version;
        Assert.Equal(42, await RunAsync(async context =>
        {
            Assert.Equal(("keys", new GridKey("{a}"), Time.GetUtcNow()), (context.KeyspaceName, context.Key, context.UtcNow));
            Assert.Equal(version, await context.GetVersionAsync("{a}n"));
            await context.SetAsync("{a}n", 40L);
            await context.SetAsync("{a}brief", "x", Hour);
            await context.SetAsync("{a}gone", "x");
            Assert.Equal((true, true, false), (await context.ExpireAsync("{a}gone", Hour), await context.DeleteAsync("{a}gone"), await context.ExistsAsync("{a}gone")));
            await context.WithKeyspace("other").GetList<int>("{a}list").PushAsync(1);
            await context.GetHash<int, int>("{a}hash").SetAsync(1, 1);
            await context.GetSortedSet<int>("{a}sorted").AddAsync(1, 1);
            await context.GetStream<int>("{a}stream").AppendAsync(1);
            await context.GetSet<int>("{a}set").AddManyAsync([1, 2]);
            await context.IncrementAsync("{a}n", await context.GetSet<int>("{a}set").ScanAsync(pageSize: 1).CountAsync());
            return (await context.GetAsync<long>("{a}n")).Value;
        }));
        AssertItems([1], await Grid.GetKeyspace("other").GetList<int>("{a}list").RangeAsync());
        Assert.Equal(6, (await Keys.GetStatisticsAsync()).Entries);
        Time.Advance(Hour);
        Assert.Equal(4, (await Keys.GetStatisticsAsync()).Entries);
    }

    [Fact]
    public async Task An_exception_reaches_the_caller_and_nothing_is_written()
    {
        GridProcedureException error = await FailsAsync<GridProcedureException>(static _ => throw new FormatException("no\r\nfunds"));
        Assert.Contains("'test' threw System.FormatException: no  funds", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_procedure_can_recover_from_a_wrong_type() => Assert.Equal(2, await RunAsync(static async context =>
    {
        await context.IncrementAsync("{a}n");
        await Assert.ThrowsAsync<GridWrongTypeException>(async () => await context.GetList<int>("{a}n").PushAsync(1));
        return await context.IncrementAsync("{a}n");
    }));

    [Fact]
    public async Task A_procedure_uses_keys_of_other_shards_even_if_it_catches_all_exceptions()
    {
        await Grid.GetKeyspace<string, long>("keys").SetAsync(ForeignKey, 40);
        Assert.Equal(42, await RunAsync(static async context =>
        {
            await Record.ExceptionAsync(async () => await context.IncrementAsync(ForeignKey));
            return await context.IncrementAsync(ForeignKey);
        }));
    }

    [Fact]
    public async Task A_reference_orders_the_call_on_its_keys_and_must_name_one()
    {
        Grid.AddProcedure(new Inline(static context => context.IncrementAsync(ForeignKey)));
        GridProcedureReference<int, long> reference = new("test", static count => [.. new GridKey[] { "{a}", ForeignKey }.Take(count)]);
        IKeyspace<string, long> numbers = Grid.GetKeyspace<string, long>("keys");
        Task<long>[] calls =
            [.. Enumerable.Range(0, 20).Select(i => i % 2 == 0 ? Keys.CallAsync(reference, 2).AsTask() : numbers.IncrementAsync(ForeignKey).AsTask())];
        AssertItems(Enumerable.Range(1, 20).Select(static n => (long)n), await Task.WhenAll(calls));
        await Assert.ThrowsAsync<ArgumentException>(async () => await Keys.CallAsync(reference, 0));
    }

    [Fact]
    public async Task Operations_are_limited() => Assert.Equal("LIMIT", (await FailsAsync<GridCommandException>(static async context =>
    {
        for (int i = 0; i < 30; i++)
            await context.ExistsAsync("{a}n");
    })).Code);

    [Fact]
    public async Task Bytes_are_limited()
    {
        await Keys.SetAsync("{a}large"u8, new byte[4096]);
        Assert.Equal("LIMIT", (await FailsAsync<GridCommandException>(static context => context.GetAsync<byte[]>("{a}large").AsTask())).Code);
    }

    [Fact]
    public Task A_procedure_cannot_await_other_tasks() => FailsAsync<GridProcedureException>(static _ => new TaskCompletionSource().Task);

    [Fact]
    public Task A_procedure_cannot_wait_for_an_element() =>
        FailsAsync<GridProcedureException>(static context => context.GetList<int>("{a}list").WaitAndPopAsync(Hour).AsTask());

    [Fact]
    public async Task A_context_is_unusable_on_another_thread_and_in_a_later_call()
    {
        ProcedureContext? leaked = null;
        Exception? onOtherThread = null;
        await RunAsync(context =>
        {
            leaked = context;
            Thread thread = new(() => onOtherThread = Record.Exception(() => Assert.True(context.IncrementAsync("{a}n").AsTask().IsCompleted)));
            thread.Start();
            thread.Join();
            return new(0);
        });
        Assert.IsType<InvalidOperationException>(onOtherThread);
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await leaked!.IncrementAsync("{a}n"));
        Assert.False(await Keys.ExistsAsync("{a}n"u8));
    }

    [Fact]
    public async Task A_missing_procedure_a_wrong_argument_and_bad_names_are_reported()
    {
        await Assert.ThrowsAsync<GridProcedureNotFoundException>(async () => await Keys.CallAsync<int, long>("test", "k", 0));
        Grid.AddProcedure(new Inline(static _ => new(0)));
        await Assert.ThrowsAsync<GridProcedureException>(async () => await Keys.CallAsync<string, long>("test", "k", "text"));
        await Assert.ThrowsAsync<ArgumentException>(async () => await Keys.CallAsync<int, long>("", "k", 0));
        Grid.AddProcedure(new Greeter());
        Assert.Throws<InvalidOperationException>(() => Grid.AddProcedure(new Inline(static _ => new(0), "greeting")));
    }

    [Fact]
    public async Task Procedures_are_loaded_from_the_assemblies_in_the_settings()
    {
        using InProcessGrid grid = new(
            configure: static options => options.ProcedureAssemblies = $"{typeof(Greeter).Assembly.Location}; ",
            configureClient: static client => client.Timeout = Until.Limit);
        Assert.Equal("Hello, Ada", await grid.GetKeyspace("keys").CallAsync<string, string>("greeting", "k", "Ada"));
        Assert.All(
            ["missing.dll", typeof(FactAttribute).Assembly.Location],
            static path => Assert.Throws<OptionsValidationException>(() => new InProcessGrid(configure: options => options.ProcedureAssemblies = path)));
    }

    [Fact]
    public async Task Registered_procedures_run_and_slow_calls_are_logged_by_name()
    {
        Messages log = new();
        await using ServiceProvider services = new ServiceCollection()
            .AddLogging(logging => logging.AddProvider(log))
            .AddGridProcedure<Slow>()
            .AddInProcessGrid(static options => options.SlowProcedureMs = 1)
            .BuildServiceProvider();
        IKeyspace keys = services.GetRequiredService<IGrid>().GetKeyspace("keys", new KeyspaceOptions { Timeout = Until.Limit });
        await keys.CallAsync<int, int>("sleeper", "k", 5);
        Assert.Contains(log, static message => message.StartsWith("Procedure sleeper took", StringComparison.Ordinal));
    }

    private ValueTask<long> RunAsync(Func<ProcedureContext, ValueTask<long>> body)
    {
        Grid.AddProcedure(new Inline(body));
        return Keys.CallAsync<int, long>("test", "{a}", 0);
    }

    /// <summary>Runs a procedure that writes a key and then fails, and checks that the write was dropped.</summary>
    private async Task<TException> FailsAsync<TException>(Func<ProcedureContext, Task> body)
        where TException : Exception
    {
        TException error = await Assert.ThrowsAsync<TException>(async () => await RunAsync(async context =>
        {
            await context.SetAsync("{a}written", 1);
            await body(context);
            return 0;
        }));
        Assert.False(await Keys.ExistsAsync("{a}written"u8));
        return error;
    }

    private sealed class Inline(Func<ProcedureContext, ValueTask<long>> body, string name = "test") : GridProcedure<int, long>(name)
    {
        protected override ValueTask<long> RunAsync(ProcedureContext context, int argument) => body(context);
    }

    private sealed class Slow() : GridProcedure<int, int>("sleeper")
    {
        protected override ValueTask<int> RunAsync(ProcedureContext context, int argument)
        {
            Thread.Sleep(argument);
            return new(argument);
        }
    }

    private sealed class Messages : ConcurrentQueue<string>, ILoggerProvider, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Enqueue(formatter(state, exception));

        public void Dispose()
        {
        }
    }
}
