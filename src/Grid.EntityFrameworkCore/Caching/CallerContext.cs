using System.Runtime.CompilerServices;

namespace Grid.EntityFrameworkCore.Caching;

/// <summary>Keeps calls of Grid off a grain's scheduler and off a synchronization context, which a synchronous save blocks.</summary>
internal static class CallerContext
{
    /// <summary>Continues on the thread pool if the code that follows could otherwise capture one of those.</summary>
    public static ConfiguredTaskAwaitable LeaveAsync()
    {
        bool hasContext = SynchronizationContext.Current is not null || TaskScheduler.Current != TaskScheduler.Default;
        return Task.CompletedTask.ConfigureAwait(hasContext ? ConfigureAwaitOptions.ForceYielding : ConfigureAwaitOptions.None);
    }
}
