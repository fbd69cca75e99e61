using Grid.Formats;
using Microsoft.Extensions.DependencyInjection;
using Orleans.CodeGeneration;
using Orleans.Messaging;
using Orleans.Serialization.Invocation;

namespace Grid.Client.OrleansInternals;

/// <summary>
/// Lets an Orleans client start although a gateway stalls, by sending its first request for the manifest to the others too.
/// </summary>
/// <remarks>
/// A starting client asks one gateway for the cluster's manifest, and can make no call without it. It tries another one only 5 s after the
/// response timeout or the connection timeout. Thread-safe.
/// </remarks>
/// <param name="services">The services of the Orleans client.</param>
/// <param name="resetConnections">Closes the open connections to gateways, or null to leave the client to Orleans.</param>
/// <param name="time">The clock.</param>
internal sealed class FirstManifestFilter(IServiceProvider services, Action? resetConnections, TimeProvider time) : IOutgoingGrainCallFilter
{
    private const string ManifestInterface = "IClusterManifestSystemTarget";

    private static readonly TimeSpan HedgeDelay = TimeSpan.FromMilliseconds(500);

    /// <summary>While Orleans regards a slow gateway as dead, it sends its request through another one, which may stall.</summary>
    private static readonly TimeSpan RepeatDelay = TimeSpan.FromSeconds(3);

    /// <summary>The waits grow, so that gateways that are only slow get the time that they need.</summary>
    private static readonly Backoff Silence = Backoff.FromMilliseconds(3000, 60_000);

    /// <summary>True from the first request on, unless that fails. The requests that this filter sends therefore pass through it.</summary>
    private bool _hasBegun = resetConnections is null;

    public Task Invoke(IOutgoingGrainCallContext context) =>
        !Volatile.Read(ref _hasBegun) && context.Request.GetInterfaceType().Name == ManifestInterface
        && !Interlocked.Exchange(ref _hasBegun, true)
            ? HedgeAsync(context)
            : context.Invoke();

    /// <summary>Returns the first request that succeeds, or null if the timeout ends first or all of them fail.</summary>
    private static async Task<Task<object?>?> FirstSuccessAsync(List<Task<object?>> requests, Task timeout)
    {
        while (!timeout.IsCompleted && requests.FindAll(static request => !request.IsCompleted) is { Count: > 0 } pending
            && !requests.Exists(static request => request.IsCompletedSuccessfully))
        {
            await Task.WhenAny([.. pending, timeout]).ConfigureAwait(false);
        }

        return requests.Find(static request => request.IsCompletedSuccessfully);
    }

    private static async Task<object?> InvokeAsync(IOutgoingGrainCallContext context)
    {
        await context.Invoke().ConfigureAwait(false);
        return context.Result;
    }

    /// <summary>Asks until a gateway responds, or until the original request and a round of others have failed.</summary>
    private async Task HedgeAsync(IOutgoingGrainCallContext context)
    {
        Task<object?> original = InvokeAsync(context);
        original.Ignore();
        List<Task<object?>> requests = [original];
        Task<object?>? answered = await FirstSuccessAsync(requests, Task.Delay(HedgeDelay, time)).ConfigureAwait(false);
        for (int round = 1; answered is null && (round == 1 || !original.IsCompleted); round++)
        {
            // A gateway replies on the client's connection that it registered last, which can be one that the client has abandoned.
            if (round > 1)
                resetConnections!();
            Task silence = Task.Delay(Silence.GetDelay(round), time);
            do
            {
                requests.RemoveAll(static request => request.IsFaulted);
                requests.AddRange(await AskAllAsync(context).ConfigureAwait(false));
                Task repeat = Task.Delay(RepeatDelay, time);
                answered = await FirstSuccessAsync(requests, Task.WhenAny(silence, repeat)).ConfigureAwait(false);
            }
            while (answered is null && !silence.IsCompleted && !original.IsCompleted);
        }

        Volatile.Write(ref _hasBegun, answered is not null);
        services.GetRequiredService<ConnectTimeout>().SetStarting(answered is null);
        context.Response = Response.FromResult(await (answered ?? original).ConfigureAwait(false));
    }

    private async Task<Task<object?>[]> AskAllAsync(IOutgoingGrainCallContext context)
    {
        Task<IList<Uri>> listing = services.GetRequiredService<IGatewayListProvider>().GetGateways();
        await ((Task)listing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        IEnumerable<SiloAddress> gateways = listing.IsCompletedSuccessfully
            ? (await listing.ConfigureAwait(false)).Select(static gateway => gateway.ToGatewayAddress()).OfType<SiloAddress>()
            : [];
        return [.. gateways.Select(gateway => Ask(context, gateway))];
    }

    private Task<object?> Ask(IOutgoingGrainCallContext context, SiloAddress gateway)
    {
        GrainId target = SystemTargetGrainId.Create(context.TargetId.Type, gateway).GrainId;
        GrainReference reference = (GrainReference)services.GetRequiredService<IGrainFactory>().GetGrain(target, context.InterfaceType);
        Task<object?> request = services.GetRequiredService<IGrainReferenceRuntime>()
            .InvokeMethodAsync<object?>(reference, context.Request, InvokeMethodOptions.None).AsTask();
        request.Ignore();
        return request;
    }
}
