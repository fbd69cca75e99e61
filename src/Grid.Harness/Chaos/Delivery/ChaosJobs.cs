using System.Globalization;
using Grid.Client;
using Grid.Harness.Chaos.Load;
using Grid.WorkQueues;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Harness.Chaos.Delivery;

/// <summary>The work queues of a chaos run. Clients enqueue, and the workers run in the silos, so that the faults hit them too.</summary>
/// <remarks>
/// A queue keeps its order only for one handler at a time, so each silo has an ordered queue of its own. All silos work on one shared
/// queue, which also has delayed jobs and failed attempts.
/// </remarks>
internal static class ChaosJobs
{
    private const string SharedQueue = "chaos-shared";
    private const int SharedConcurrency = 4;

    /// <summary>The first attempt fails for one in this many jobs of the shared queue.</summary>
    private const int FailureInterval = 10;

    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(500);

    /// <summary>The lease is shorter than many faults, so that workers lose it while they hold jobs.</summary>
    private static readonly WorkerOptions Worker = new() { MaxConcurrency = 1, VisibilityTimeout = TimeSpan.FromSeconds(4) };

    public static void AddWorkers(IServiceCollection services, int silo, Durability durability)
    {
        WorkQueueOptions options = new() { Durability = durability };
        services.AddGridWorkQueue<NumberedItem>(OrderedQueueOf(silo), options);
        services.AddGridWorker<NumberedItem, RecordingHandler>(OrderedQueueOf(silo), Worker);
        services.AddGridWorkQueue<NumberedItem>(SharedQueue, options);
        services.AddGridWorker<NumberedItem, FailingHandler>(SharedQueue, Worker with { MaxConcurrency = SharedConcurrency });
    }

    /// <summary>Returns the producers of a round, whose names start with <paramref name="prefix"/>.</summary>
    public static IEnumerable<Producer> CreateProducers(
        IReadOnlyList<HarnessClient> clients, string prefix, ChaosOptions options, PacedCallers callers)
    {
        WorkQueueOptions queueOptions = new() { Durability = options.MessageDurability };
        for (int silo = 0; silo < options.Silos; silo++)
        {
            WorkQueue<NumberedItem> own = clients[silo % clients.Count].Grid.GetWorkQueue<NumberedItem>(OrderedQueueOf(silo), queueOptions);
            yield return new ClientProducer($"{prefix}-{own.Name}", isOrdered: true, callers, jobs => own.EnqueueAsync(jobs[0]).AsTask());
        }

        IGrid grid = clients[0].Grid;
        WorkQueue<NumberedItem> shared = grid.GetWorkQueue<NumberedItem>(SharedQueue, queueOptions);
        yield return new ClientProducer($"{prefix}-plain", isOrdered: false, callers, jobs => shared.EnqueueAsync(jobs[0]).AsTask());
        yield return new ClientProducer($"{prefix}-delayed", isOrdered: false, callers, jobs =>
            shared.EnqueueAsync(jobs[0], Delay).AsTask());
        yield return new ClientProducer($"{prefix}-transaction", isOrdered: false, callers, jobs =>
            ChaosTransaction.RunAsync(grid, jobs[0], options.MessageDurability, tx => Task.FromResult(shared.Enqueue(tx, jobs[0]))));
    }

    private static string OrderedQueueOf(int silo) => string.Create(CultureInfo.InvariantCulture, $"chaos-ordered-{silo}");

    internal class RecordingHandler(DeliveryLog log) : IJobHandler<NumberedItem>
    {
        public virtual Task HandleAsync(Job<NumberedItem> job, CancellationToken cancellationToken)
        {
            log.Add(job.Value, job.Id.ToString("N"), isRequeued: job.Attempt > 1);
            return Task.CompletedTask;
        }
    }

    internal sealed class FailingHandler(DeliveryLog log) : RecordingHandler(log)
    {
        public override Task HandleAsync(Job<NumberedItem> job, CancellationToken cancellationToken) =>
            job.Attempt == 1 && job.Value.Number % FailureInterval == 0
                ? throw new InvalidOperationException("This attempt fails on purpose.")
                : base.HandleAsync(job, cancellationToken);
    }
}
