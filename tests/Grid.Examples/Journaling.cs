#region journaling
using System.Text.Json.Serialization.Metadata;
using Grid.Journaling;
using Grid.Silo;
#endregion
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Hosting;
#region journaling
using Orleans.DurableJobs;
using Orleans.Journaling;
using Orleans.Journaling.Json;
#endregion
using Xunit;

#region journaling
#pragma warning disable ORLEANSEXP005                                       // Orleans marks these types as experimental.
#endregion

namespace Grid.Examples;

/// <summary>A journaled grain that schedules a durable job.</summary>
public sealed class Journaling
{
    [Fact]
    public Task An_invoice_becomes_overdue_when_its_job_runs() => Program.RunAsync(PrintedProgram, static async host =>
    {
        using HttpClient http = Program.HttpOf(host);
        using CancellationTokenSource limit = new(Program.WaitLimit);
        (await http.PostAsync("/invoices/1?days=30", null)).EnsureSuccessStatusCode();
        (await http.PostAsync("/invoices/2?days=0", null)).EnsureSuccessStatusCode();
        while (await http.GetStringAsync("/invoices/2") != """["sent","overdue"]""")
            await Task.Delay(50, limit.Token);
        Assert.Equal("""["sent"]""", await http.GetStringAsync("/invoices/1"));
    });

    private static async Task PrintedProgram(string[] args)
    {
        #region journaling
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.AddGrid();
        builder.UseOrleans(silo => silo                                     // Configure every silo the same way.
            .AddGridJournalStorage()                                        // For the state of grains.
            .UseJsonJournalFormat(new DefaultJsonTypeInfoResolver())        // Or pass a JsonSerializerContext.
            .UseGridDurableJobs());
        WebApplication app = builder.Build();

        app.MapPost("/invoices/{id}", (long id, int days, IGrainFactory grains) => grains.GetGrain<IInvoiceGrain>(id).SendAsync(days));
        app.MapGet("/invoices/{id}", (long id, IGrainFactory grains) => grains.GetGrain<IInvoiceGrain>(id).GetHistoryAsync());

        await app.RunAsync();
        #endregion
    }
}

#region journaling
public interface IInvoiceGrain : IGrainWithIntegerKey
{
    Task SendAsync(int daysToPay);

    Task<string[]> GetHistoryAsync();
}

public class InvoiceGrain(IDurableStateManager state, ILocalDurableJobManager jobs) : Grain, IInvoiceGrain, IDurableJobHandler
{
    private readonly IDurableList<string> _history = state.GetOrAddList<string>("history");

    public async Task SendAsync(int daysToPay)
    {
        _history.Add("sent");
        await state.WriteStateAsync();                                      // Appends only this change.

        ScheduleJobRequest job = new() { Target = this.GetGrainId(), JobName = "due", DueTime = DateTimeOffset.UtcNow.AddDays(daysToPay) };
        await jobs.ScheduleJobAsync(job, CancellationToken.None);           // Replicated before the call returns.
    }

    public async Task ExecuteJobAsync(IJobRunContext context, CancellationToken attemptCancellationToken)
    {
        if (!_history.Contains("overdue"))                                  // A job can run more than once.
            _history.Add("overdue");
        await state.WriteStateAsync(attemptCancellationToken);
    }

    public Task<string[]> GetHistoryAsync() => Task.FromResult(_history.ToArray());
}
#endregion
