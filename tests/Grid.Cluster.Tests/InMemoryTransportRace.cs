using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using System.Runtime.Loader;

namespace Grid.Cluster.Tests;

/// <summary>Keeps a race in the transport of Orleans' test clusters from ending the test process.</summary>
/// <remarks>
/// If two threads close a connection at once, each queues the cancellation of its token. The second can run after the connection has been
/// disposed, and then throws on the thread pool. Every other unhandled exception still fails the run.
/// </remarks>
internal static class InMemoryTransportRace
{
    [ModuleInitializer]
    internal static void Ignore()
    {
        // A test can load a second copy of its assembly, and a process has only one handler.
        if (AssemblyLoadContext.GetLoadContext(typeof(InMemoryTransportRace).Assembly) == AssemblyLoadContext.Default)
            ExceptionHandling.SetUnhandledExceptionHandler(IsSecondCancellation);
    }

    private static bool IsSecondCancellation(Exception exception) =>
        exception is ObjectDisposedException { StackTrace: { } stack }
        && stack.Contains("InMemoryTransportConnection.<>c.<OnClosed>", StringComparison.Ordinal);
}
