using Grid.Client;
using Grid.Cluster.Tests.WorkQueues;
using Grid.DurableStreams;
using Grid.WorkQueues;
using Xunit;

namespace Grid.Cluster.Tests.Admin;

/// <summary>The steps of <see cref="AdminPageTests"/> that show and change queues. The actions must be unlocked.</summary>
internal static class QueuePageSteps
{
    private const string Markup = "<img src=x onerror=alert(1)>";

    public static async Task RunAsync(IGrid grid, Browser browser)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        WorkQueue<string> queue = grid.GetWorkQueue<string>("mail");
        await QueueOperationsTests.AddDeadLettersAsync(queue, Markup);
        await browser.ClickAsync(".brand");
        await browser.UntilAsync("the queue is listed", "return document.querySelector('#queue-status td.bad-text')?.innerText === '1'");
        await browser.ClickAsync("#queue-status a");
        await browser.UntilAsync("the queue has a page", "return !!document.querySelector('#list-dead-letters')");
        await browser.ClickAsync("#list-dead-letters");
        await browser.UntilAsync("markup stays text", $"return document.querySelector('#dead-letters')?.innerText.includes('{Markup}')");
        await browser.PictureAsync("dead-letters");

        await browser.ClickAsync("#dead-letters button");
        await browser.ClickAsync("#dialog-confirm");
        await browser.UntilAsync("the list is empty", "return document.querySelector('#queues').innerText.includes('No dead letters')");
        Assert.Equal(1, (await queue.GetStatusAsync(token)).Ready);
        await ManageJobsAsync(queue, browser, token);
        await ManageSubscriptionsAsync(grid, browser, token);
        await browser.GoAsync("about:blank");
        await grid.GetKeyspace(queue.KeyspaceName).ClearAsync(cancellationToken: token);
    }

    private static async Task ManageJobsAsync(WorkQueue<string> queue, Browser browser, CancellationToken token)
    {
        await queue.SetRecurringJobAsync(Markup, "report", new JobSchedule("@daily"), token);
        await ListAsync(browser, "jobs");
        await browser.PictureAsync("jobs");
        foreach (string action in new[] { "cancel", "trigger", "cancel", "unschedule", "pause" })
            await ConfirmAsync(browser, action);
        Assert.Equal(new WorkQueueStatus { IsPaused = true }, await queue.GetStatusAsync(token));
        Assert.Empty(await queue.GetRecurringJobsAsync(token));
    }

    private static async Task ManageSubscriptionsAsync(IGrid grid, Browser browser, CancellationToken token)
    {
        const string Link = "#queue-status a[href$=scans]";
        DurableStreamAdmin streams = grid.GetDurableStreamAdmin("scans");
        await StuckSubscription.StoreAsync(grid, streams.Name, Markup);
        await browser.ClickAsync(".brand");
        await browser.UntilAsync("the provider is listed", $"return !!document.querySelector('{Link}')");
        await browser.ClickAsync(Link);
        await ListAsync(browser, "subscriptions");
        await browser.PictureAsync("subscriptions");
        await ConfirmAsync(browser, "skip");
        await ConfirmAsync(browser, "rewind", "2020-01-01T08:30");
        await ConfirmAsync(browser, "unsubscribe");
        Assert.Equal("Subscribe Skip Rewind Unsubscribe", await StuckSubscription.ReadChangesAsync(grid, streams.Name));
        await grid.GetKeyspace(streams.KeyspaceName).ClearAsync(cancellationToken: token);
    }

    private static async Task ListAsync(Browser browser, string table)
    {
        await browser.UntilAsync("the queue has a page", "return !!document.querySelector('#list-contents')");
        await browser.ClickAsync("#list-contents");
        await browser.UntilAsync("markup stays text", $"return document.querySelector('#{table}')?.innerText.includes('{Markup}')");
    }

    private static async Task ConfirmAsync(Browser browser, string action, string? value = null)
    {
        await browser.ClickAsync($"[data-action={action}]");
        if (value is not null)
        {
            await browser.UntilAsync(
                "the field is filled",
                $"return Object.assign(document.querySelector('#dialog-field'), {{ value: '{value}' }}).dispatchEvent(new Event('input'))");
        }

        await browser.ClickAsync("#dialog-confirm");
        await browser.UntilAsync($"'{action}' has succeeded", "return !document.querySelector('#dialog').open");
    }
}
