using System.Threading.Channels;
using Grid.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Grid.Examples;

/// <summary>The worker of the collections page.</summary>
public sealed class Worker(RunningGrid running) : IShipper
{
    private readonly Channel<string> _started = Channel.CreateUnbounded<string>();
    private readonly TaskCompletionSource _mayFinish = new();

    [Fact]
    public async Task A_worker_survives_errors_and_finishes_its_job_at_shutdown()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(running.Grid).AddSingleton<IShipper>(this).AddHostedService<ShippingWorker>();
        using IHost host = builder.Build();
        IKeyspace work = host.Services.GetRequiredService<IGrid>().GetKeyspace("work");
        GridList<Order> queue = work.GetList<Order>("orders");
        await work.GetList<string>("orders").PushAsync("not an order");
        await queue.PushManyAsync([new("Invalid", []), new("Ada", []), new("Bob", [])]);

        await host.StartAsync();
        Assert.Equal(["Invalid", "Ada"], await _started.Reader.ReadAllAsync().Take(2).ToArrayAsync());
        ShippingWorker worker = host.Services.GetServices<IHostedService>().OfType<ShippingWorker>().Single();
        Task stopped = worker.StopAsync(CancellationToken.None);
        Assert.False(stopped.IsCompleted);
        _mayFinish.SetResult();
        await stopped;

        Assert.True(worker.ExecuteTask!.IsCompletedSuccessfully);
        Assert.Equal("Invalid", Assert.Single(await work.GetList<Order>("failed-orders").RangeAsync()).Customer);
        Assert.Equal("Bob", Assert.Single(await queue.RangeAsync()).Customer);
    }

    Task IShipper.ShipAsync(Order order)
    {
        _started.Writer.TryWrite(order.Customer);
        return order.Customer == "Invalid" ? throw new InvalidOperationException("No such customer.") : _mayFinish.Task;
    }
}

public interface IShipper
{
    Task ShipAsync(Order order);
}

#pragma warning disable CA1848, CA1873 // The example logs as most applications do.
#region worker
public sealed class ShippingWorker(IGrid grid, IShipper shipper, ILogger<ShippingWorker> logger) : BackgroundService
{
    private readonly GridList<Order> _queue = grid.GetKeyspace("work").GetList<Order>("orders");
    private readonly GridList<Order> _failed = grid.GetKeyspace("work").GetList<Order>("failed-orders");

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                GridValue<Order> next = await _queue.WaitAndPopAsync(Timeout.InfiniteTimeSpan, cancellationToken: stoppingToken);
                await ShipAsync(next.Value!);
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
            {
                // The host is stopping, and nothing was popped.
            }
            catch (GridException error)
            {
                // An unhandled exception would stop the host, including its silo.
                logger.LogError(error, "A call to the order queues failed");
                await Task.Delay(TimeSpan.FromSeconds(1), stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    // This has the only copy of the order, so it takes no token. The host waits for it, up to HostOptions.ShutdownTimeout.
    private async Task ShipAsync(Order order)
    {
        try
        {
            await shipper.ShipAsync(order);
        }
        catch (Exception error)
        {
            logger.LogError(error, "Failed to ship {Order}", order);
            await _failed.PushAsync(order);
        }
    }
}
#endregion
