using Grid.Transport;

namespace Grid.Silo.Shards;

/// <summary>Runs work on the turns of a grain, given its scheduler.</summary>
internal sealed class GrainTurns(TaskScheduler scheduler) : IWorkQueue
{
    public void Queue(IThreadPoolWorkItem work) => _ = Task.Factory.StartNew(
        static work => ((IThreadPoolWorkItem)work!).Execute(), work, CancellationToken.None, TaskCreationOptions.DenyChildAttach, scheduler);
}
