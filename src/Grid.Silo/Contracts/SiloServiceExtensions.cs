using Grid.Silo.Services;

namespace Grid.Silo.Contracts;

/// <summary>
/// Calls to other silos' services with a timeout. Any silo may be dead, partitioned or overloaded, so no response is a normal outcome.
/// </summary>
internal static class SiloServiceExtensions
{
    /// <summary>Queries a silo.</summary>
    /// <param name="silos">The service client.</param>
    /// <param name="silo">The silo.</param>
    /// <param name="ask">The call.</param>
    /// <param name="timeout">The timeout. A later response is ignored.</param>
    /// <param name="onSilence">Receives the silo and the reason if there is no response.</param>
    /// <returns>The response, or the type's default value if there is none.</returns>
    public static Task<T?> AskAsync<T>(this IGridSiloServiceClient silos, string silo, Func<IGridSiloService, ValueTask<T>> ask, TimeSpan timeout, Action<string, string> onSilence) =>
        silos.AskAsync<T?>(silo, ask!, timeout, reason =>
        {
            onSilence(silo, reason);
            return default;
        });

    /// <summary>Notifies a silo.</summary>
    /// <inheritdoc cref="AskAsync{T}(IGridSiloServiceClient, string, Func{IGridSiloService, ValueTask{T}}, TimeSpan, Action{string, string})"/>
    /// <returns>Whether the silo confirmed the notification in time.</returns>
    public static Task<bool> AnnounceAsync(
        this IGridSiloServiceClient silos, string silo, Func<IGridSiloService, ValueTask> notify, TimeSpan timeout, Action<string, string> onSilence)
    {
        return silos.AskAsync(silo, NotifyAsync, timeout, onSilence);

        async ValueTask<bool> NotifyAsync(IGridSiloService there)
        {
            await notify(there).ConfigureAwait(false);
            return true;
        }
    }

    /// <summary>Notifies several silos concurrently.</summary>
    /// <param name="silos">The service client.</param>
    /// <param name="others">The silos.</param>
    /// <param name="notify">The call.</param>
    /// <param name="timeout">The timeout for each silo.</param>
    /// <param name="onSilence">Receives the silo and the reason for each failure.</param>
    /// <returns>The endpoints of the silos that failed.</returns>
    public static async Task<string[]> NotifyAllAsync(
        this IGridSiloServiceClient silos, IEnumerable<string> others, Func<IGridSiloService, ValueTask> notify, TimeSpan timeout, Action<string, string> onSilence)
    {
        string?[] untold = await Task.WhenAll(others.Select(async silo =>
        {
            try
            {
                await notify(silos.At(silo)).AsTask().WaitAsync(timeout).ConfigureAwait(false);
                return null;
            }
            catch (Exception failure)
            {
                // Catch everything, because remote exceptions keep their original type.
                onSilence(silo, failure.Message);
                return SiloAddress.FromParsableString(silo).Endpoint.ToString();
            }
        })).ConfigureAwait(false);
        return [.. untold.OfType<string>()];
    }

    /// <summary>Queries a silo. If there is no response, <paramref name="instead"/> creates a result from the reason.</summary>
    public static async Task<T> AskAsync<T>(this IGridSiloServiceClient silos, string silo, Func<IGridSiloService, ValueTask<T>> ask, TimeSpan timeout, Func<string, T> instead)
    {
        try
        {
            return await ask(silos.At(silo)).AsTask().WaitAsync(timeout, silos.Time).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is TimeoutException or OrleansException or TypeLoadException)
        {
            // A new silo without Grid, which is not excluded from the view yet, cannot decode the request.
            return instead(failure.Message);
        }
    }
}
