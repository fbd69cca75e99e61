using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Services;

namespace Grid.OrleansProviders;

/// <summary>Stops a silo's reminders for a restore, and schedules the restored ones. Orleans alone would take five minutes.</summary>
internal static class ReminderSchedule
{
    public static async Task SetRestoringAsync(IServiceProvider silo, bool isRestoring)
    {
        if (silo.GetRequiredService<IReminderTable>() is not GridReminderTable table)
            return;
        table.IsRestoring = isRestoring;
        GrainService service = silo.GetServices<IGrainService>().OfType<IReminderService>().Cast<GrainService>().First();

        // The service reads its table again whenever its range is announced.
        Task<Task> reload = new(() => service.OnRangeChange(RangeOf(service), RangeOf(service), increased: false));
        ((IGrainContext)service).Scheduler.QueueTask(reload);
        await reload.Unwrap().ConfigureAwait(false);
    }

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_RingRange")]
    private static extern IRingRange RangeOf(GrainService service);
}
