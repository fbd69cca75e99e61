using Grid.Client;
using Grid.Cluster.Tests.WorkQueues;
using Grid.WorkQueues;
using Xunit;

namespace Grid.Cluster.Tests.Admin;

/// <summary>The steps of <see cref="AdminPageTests"/> that show a queue and replay a dead letter. The actions must be unlocked.</summary>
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
        await browser.GoAsync("about:blank");
        await grid.GetKeyspace(queue.KeyspaceName).ClearAsync(cancellationToken: token);
    }
}
