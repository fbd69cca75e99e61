using System.Text.Json;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Admin;

/// <summary>The steps of <see cref="AdminPageTests"/> that use the data browser.</summary>
internal sealed class DataBrowserSteps(IGrid grid, Browser browser)
{
    private const string Markup = "<img src=x onerror=alert(1)>";
    private const string Keyspace = "browsed";
    private const int Orders = 30;

    private readonly IKeyspace<string, string> _strings = grid.GetKeyspace<string, string>(Keyspace);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public static async Task RunAsync(GridProcesses cluster, Browser browser, string page, string token)
    {
        DataBrowserSteps steps = new(cluster.Grid, browser);
        await browser.GoAsync(page);
        await browser.UntilAsync("the browser is locked", "return document.querySelector('#browser')?.innerText.includes('Unlock actions')");
        await browser.ClickAsync("#lock");
        await browser.TypeAsync("#dialog-field", token);
        await browser.ClickAsync("#dialog-confirm");
        await steps.UntilAsync("#data-summary", "No entry matches");
        await steps.KeepFocusAsync();
        await steps.ShowHostileDataAsync();
        await steps.EditCollectionsAsync();
        await steps.PageAndSortAsync();
        await steps.EditJsonAsync();
        Assert.All(await browser.ErrorsAsync(), static error => Assert.Matches("status of (400|404|409)", error));
        await cluster.Grid.GetKeyspace(Keyspace).ClearAsync(cancellationToken: Token);
    }

    /// <summary>A poll can replace the elements above a field while the user types in it.</summary>
    private async Task KeepFocusAsync() => Assert.Equal("DIV,INPUT true", (await browser.RunAsync("""
        return import(new URL('dom.js', document.querySelector('script[type=module]').src)).then(({ h, render }) => {
          const parent = document.body.appendChild(document.createElement('div'));
          render(parent, [h('p'), h('input', { key: 'field' })]);
          parent.lastChild.focus();
          render(parent, [h('div'), h('input', { key: 'field' })]);
          const result = `${[...parent.children].map(child => child.tagName)} ${document.activeElement === parent.lastChild}`;
          parent.remove();
          return result;
        });
        """)).GetString());

    private async Task ShowHostileDataAsync()
    {
        await _strings.SetAsync(Markup, $$"""{"__proto__":"\ud800","{{Markup}}":"{{Markup}}"}""", cancellationToken: Token);
        await _strings.Bytes.GetHash<string, string>(new byte[] { 0xFF, 0 }).SetAsync(Markup, Markup, cancellationToken: Token);

        // The next poll inserts the keyspace's figures above the browser, which would move the target of a click.
        await browser.UntilAsync("the keyspace's figures are shown", "return document.querySelector('.tiles') !== null");
        await ClickAsync("#data-search");
        await UntilAsync("#data-results thead", "__proto__");
        foreach (string key in (string[])[Markup, "0xff00"])
        {
            await PressAsync("#data-results tbody", key);
            await UntilAsync("#data-entry .content", Markup);
            await ClickAsync("#data-delete");
            Assert.Equal(0, (await browser.RunAsync("return document.querySelectorAll('img').length")).GetInt32());
            await ClickAsync("#dialog-confirm");
        }

        await UntilAsync("#data-summary", "No entry matches");
    }

    private async Task EditCollectionsAsync()
    {
        await ClickAsync("#data-create");
        await ClickAsync("#data-type [value=hash]");
        await ClickAsync("#data-format [value=Decimal]");
        await SubmitAsync(("name", "prices €"), ("item", "mug"), ("value", "8.25"));

        // A new element has the format of the existing ones.
        await ClickAsync("#data-add");
        await SubmitAsync(("item", "teapot"), ("value", "much"));
        await UntilAsync("#data-problem", "must be a decimal");
        await SubmitAsync(("value", "24.50"));
        await ClickAsync("#data-elements .edit");
        await SubmitAsync(("value", "9"));
        await ClickAsync("#data-expire");
        await SubmitAsync(("time", "30"));
        await UntilAsync("#data-entry", "expires in");
        await ClickAsync("#data-expire");
        await ClickAsync("#data-persist");
        await UntilAsync("#data-entry", "does not expire");
        GridHash<string, decimal> prices = _strings.Bytes.GetHash<string, decimal>("prices €");
        Assert.Equal([new("mug", 9m), new("teapot", 24.5m)], await prices.GetAllAsync(cancellationToken: Token));

        GridStream<string> events = _strings.Bytes.GetStream<string>("events");
        await events.GetGroup("billing").CreateAsync(cancellationToken: Token);
        await events.AppendAsync("placed", cancellationToken: Token);
        await events.GetGroup("billing").ReadAsync("worker-1", 1, cancellationToken: Token);
        await ClickAsync("#data-tab-largest");
        await UntilAsync("#data-summary", "all 2 entries");
        await PressAsync("#data-largest", "events");
        await ClickAsync("#data-add");
        await SubmitAsync(("value-0", "paid"));
        await UntilAsync("#data-groups tbody", "billing\t1\t1");
        await ClickAsync("#data-groups .consumers");
        await UntilAsync("#data-groups", "worker-1");
        Assert.Equal(["placed", "paid"], (await events.RangeAsync(cancellationToken: Token)).Select(static entry => entry.Value));
        await ClickAsync("#data-tab-indexes");
        await UntilAsync("#data-keys", "has no indexes");
        await ClickAsync("#data-tab-entries");
    }

    private async Task PageAndSortAsync()
    {
        await Task.WhenAll(Enumerable.Range(1, Orders).Select(total =>
            _strings.SetAsync($"order:{total}", $$"""{"total":{{total}},"id":12345678901234567890.10}""", cancellationToken: Token).AsTask()));
        await browser.TypeAsync("#data-prefix", "order:");
        await ClickAsync("#data-search");
        await PressAsync("#data-results thead", "Key");
        await UntilAsync("#data-summary", "Sorted by key on this page only");
        await PressAsync("#data-results thead", "total");
        await PressAsync("#data-results thead", "total");
        await UntilAsync("#data-plan", "no index is used");
        await UntilAsync("#data-results tbody th", $"order:{Orders}");
        await ClickAsync("#data-next");
        Assert.Equal(
            "order:5,order:4,order:3,order:2,order:1",
            (await browser.RunAsync("return [...document.querySelectorAll('#data-results .key')].map(key => key.innerText).join()")).GetString());
        await browser.PictureAsync("data-browser");
    }

    private async Task EditJsonAsync()
    {
        await browser.TypeAsync("#data-filter", "total <");
        await ClickAsync("#data-search");
        await UntilAsync("#data-problem", "The filter ends");
        await browser.TypeAsync("#data-filter", " 2");
        await ClickAsync("#data-search");
        await UntilAsync("#data-summary", "1 entry.");
        await PressAsync("#data-results", "order:1");
        await UntilAsync("#data-entry .value", "{\n  \"total\": 1,\n  \"id\": 12345678901234567890.10\n}");

        await ClickAsync("#data-entry .edit");
        await _strings.SetAsync("order:1", """{"total":0}""", cancellationToken: Token);
        await ClickAsync("#data-save");
        await UntilAsync("#data-problem", "has changed");
        Assert.Equal("""{"total":0}""", (await _strings.GetAsync("order:1", cancellationToken: Token)).Value);

        // The draft survives a reload, which shows the value that it would replace.
        await ClickAsync("#data-reload");
        await UntilAsync("#data-entry .value", "\"total\": 0");
        await ClickAsync("#data-save");
        Assert.Equal("""{"total":1,"id":12345678901234567890.10}""", (await _strings.GetAsync("order:1", cancellationToken: Token)).Value);
    }

    private Task UntilAsync(string selector, string text) => browser.UntilAsync(
        $"{selector} shows {text}",
        $"return document.querySelector({JsonSerializer.Serialize(selector)})?.innerText.includes({JsonSerializer.Serialize(text)})");

    private Task UntilIdleAsync() => browser.UntilAsync("the requests are done", "return document.querySelector('#browser').ariaBusy === 'false'");

    private async Task ClickAsync(string selector)
    {
        await browser.ClickAsync(selector);
        await UntilIdleAsync();
    }

    /// <summary>Clicks the button with a text.</summary>
    private async Task PressAsync(string within, string text)
    {
        await browser.RunAsync(
            $"[...document.querySelectorAll('{within} button')].find(button => button.textContent === {JsonSerializer.Serialize(text)}).click()");
        await UntilIdleAsync();
    }

    private async Task SubmitAsync(params (string Name, string Text)[] fields)
    {
        foreach ((string name, string text) in fields)
        {
            await browser.RunAsync($"document.querySelector('#data-{name}').select()");
            await browser.TypeAsync($"#data-{name}", text);
        }

        await ClickAsync("#data-save");
    }
}
