using Grid.Tests.Simulation;
using Grid.Transport;

namespace Grid.Tests.Nodes.Simulated;

/// <summary>Runs work in order, as events of the world after a short delay.</summary>
internal sealed class SimTurns(World world) : TaskScheduler, IWorkQueue
{
    private readonly Queue<Action> _turns = new();

    public void Queue(IThreadPoolWorkItem work) => Queue(work.Execute);

    public void Queue(Action turn)
    {
        _turns.Enqueue(turn);
        world.After(world.Random.Below(200), null, () => _turns.Dequeue()());
    }

    protected override void QueueTask(Task task) => Queue(() => TryExecuteTask(task));

    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    protected override IEnumerable<Task> GetScheduledTasks() => throw new NotSupportedException();
}
