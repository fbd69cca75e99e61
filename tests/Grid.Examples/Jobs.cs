using System.Threading.Channels;
using Grid.Client;
using Grid.WorkQueues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Examples;

/// <summary>The examples of the jobs page.</summary>
public sealed class Jobs(RunningGrid running) : IReceiptSender
{
    private readonly Channel<string> _sent = Channel.CreateUnbounded<string>();

    [Fact]
    public async Task A_hosted_worker_sends_receipts()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        #region jobs-register
        builder.Services.AddGridWorker<Receipt, ReceiptHandler>("receipts", new WorkerOptions { MaxConcurrency = 20 });
        #endregion
        builder.Services.AddSingleton(running.Grid).AddSingleton<IReceiptSender>(this);
        using IHost host = builder.Build();
        await host.StartAsync();
        IGrid grid = host.Services.GetRequiredService<IGrid>();
        WorkQueue<Receipt> receipts = host.Services.GetRequiredService<WorkQueue<Receipt>>();

        #region jobs-enqueue
        await receipts.EnqueueAsync(new Receipt("ada@example.com", 12.50m));
        await receipts.EnqueueAsync(new Receipt("bob@example.com", 8m), delay: TimeSpan.FromHours(1));
        #endregion

        #region jobs-transaction
        IKeyspace<string, decimal> balances = grid.GetKeyspace<string, decimal>("balances");
        await grid.RunTransactionAsync(async tx =>
        {
            decimal balance = (await tx.GetAsync(balances, "eve")).OrElse(0);
            tx.Set(balances, "eve", balance - 20);
            receipts.Enqueue(tx, new Receipt("eve@example.com", 20m));
        });
        #endregion

        string[] sent = await _sent.Reader.ReadAllAsync().Take(2).ToArrayAsync();
        await host.StopAsync();
        Assert.Equal(["ada@example.com", "eve@example.com"], sent.Order());
        Assert.Equal(new WorkQueueStatus(0, 0, 1, 0, TimeSpan.Zero), await receipts.GetStatusAsync());

        #region jobs-key
        await receipts.TryEnqueueAsync("order-17", new Receipt("ada@example.com", 5m), delay: TimeSpan.FromDays(1));
        JobInfo? job = await receipts.GetJobAsync(receipts.GetJobId("order-17"));     // Null once it has completed.
        bool canceled = await receipts.CancelJobAsync(receipts.GetJobId("order-17")); // False once it has started.
        #endregion
        Assert.Equal((JobState.Delayed, true), (job?.State, canceled));

        #region jobs-recurring
        JobSchedule monthly = new("0 9 1 * *") { TimeZone = "Europe/Paris", PreventOverlap = true };
        await receipts.SetRecurringJobAsync("rent", new Receipt("bob@example.com", 900m), monthly);
        #endregion
        Assert.Single(await receipts.GetRecurringJobsAsync());

        #region jobs-replay
        foreach (DeadLetter letter in await receipts.GetDeadLettersAsync(count: 100))
            await receipts.ReplayDeadLetterAsync(letter.Id);
        #endregion
    }

    Task IReceiptSender.SendAsync(Receipt receipt, Guid idempotencyKey, CancellationToken cancellationToken) =>
        _sent.Writer.WriteAsync(receipt.Address, cancellationToken).AsTask();
}

public interface IReceiptSender
{
    Task SendAsync(Receipt receipt, Guid idempotencyKey, CancellationToken cancellationToken);
}

#region jobs-handler
public sealed record Receipt(string Address, decimal Total);

public sealed class ReceiptHandler(IReceiptSender sender) : IJobHandler<Receipt>
{
    public Task HandleAsync(Job<Receipt> job, CancellationToken cancellationToken) =>
        sender.SendAsync(job.Value, job.IdempotencyKey, cancellationToken);
}
#endregion
