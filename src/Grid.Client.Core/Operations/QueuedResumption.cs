using System.Runtime.CompilerServices;
using Grid.Transport;

namespace Grid.Client.Operations;

/// <summary>
/// Awaits a task and resumes on a work queue, outside the stack and the locks of the code that completed the task. It discards the task's
/// result and exception.
/// </summary>
/// <remarks>Unlike <see cref="TaskCreationOptions.RunContinuationsAsynchronously"/>, it lets a simulation supply the threads.</remarks>
internal readonly struct QueuedResumption(Task task, IWorkQueue work) : INotifyCompletion
{
    public bool IsCompleted => task.IsCompleted;

    public QueuedResumption GetAwaiter() => this;

    /// <summary>Marks an exception as observed.</summary>
    public void GetResult() => _ = task.Exception;

    public void OnCompleted(Action continuation) =>
        task.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(new Continuation(work, continuation).Queue);

    private sealed class Continuation(IWorkQueue work, Action resume) : IThreadPoolWorkItem
    {
        public void Queue() => work.Queue(this);

        public void Execute() => resume();
    }
}
