namespace Grid.Client.Operations;

/// <summary>Starts asynchronous work from a work queue, outside the caller's locks and execution context. The work must not throw.</summary>
internal sealed class BackgroundWork(Func<Task> work) : IThreadPoolWorkItem
{
    public void Execute() => _ = work();
}
