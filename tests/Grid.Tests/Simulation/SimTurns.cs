namespace Grid.Tests.Simulation;

/// <summary>Runs a silo's tasks in order, as events of the world after a short delay.</summary>
internal sealed class SimTurns(SimSilo silo) : TaskScheduler
{
    private readonly Queue<Task> _turns = new();

    protected override void QueueTask(Task task)
    {
        _turns.Enqueue(task);
        silo.World.After(silo.World.Random.Below(200), silo, () => TryExecuteTask(_turns.Dequeue()));
    }

    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    protected override IEnumerable<Task> GetScheduledTasks() => throw new NotSupportedException();
}
