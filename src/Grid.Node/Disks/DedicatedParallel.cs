using System.Runtime.ExceptionServices;

namespace Grid.Node.Disks;

/// <summary>Runs long work on all CPUs with dedicated threads, which leaves the thread pool to the rest of the starting silo.</summary>
internal static class DedicatedParallel
{
    /// <summary>
    /// Runs an action for each index below <paramref name="count"/>, starting them in ascending order. The first exception stops the work
    /// and is rethrown.
    /// </summary>
    /// <exception cref="OperationCanceledException">The work was canceled.</exception>
    public static void Run(int count, Action<int> act, CancellationToken cancellation)
    {
        int taken = 0;
        ExceptionDispatchInfo? failure = null;
        Thread[] others = [.. Enumerable.Range(1, Math.Max(0, Math.Min(count, Environment.ProcessorCount) - 1)).Select(_ => new Thread(Work) { IsBackground = true, Name = "grid restart" })];
        foreach (Thread other in others)
            other.Start();
        Work();
        foreach (Thread other in others)
            other.Join();
        failure?.Throw();
        cancellation.ThrowIfCancellationRequested();

        void Work()
        {
            try
            {
                while (Volatile.Read(ref failure) is null && !cancellation.IsCancellationRequested && Interlocked.Increment(ref taken) is var number && number <= count)
                    act(number - 1);
            }
            catch (Exception first)
            {
                Interlocked.CompareExchange(ref failure, ExceptionDispatchInfo.Capture(first), null);
            }
        }
    }
}
