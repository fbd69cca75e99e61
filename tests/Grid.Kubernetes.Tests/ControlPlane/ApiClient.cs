using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using k8s;
using k8s.Models;

namespace Grid.Kubernetes.Tests.ControlPlane;

/// <summary>The calls that the agent makes to the API server.</summary>
/// <remarks>
/// A call returns false if the object is gone or another writer came first. The caller's loop then sees the new state and decides again.
/// </remarks>
internal sealed class ApiClient : IDisposable
{
    private readonly HttpClient _http;

    public ApiClient(Uri server, string authorityFile, string token)
    {
        X509ChainPolicy trust = new() { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        trust.CustomTrustStore.ImportFromPemFile(authorityFile);
        _http = new HttpClient(new SocketsHttpHandler { SslOptions = { CertificateChainPolicy = trust } }) { BaseAddress = server };
        _http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", token);
    }

    /// <summary>Returns why the server is not ready, or null if it is.</summary>
    public async Task<string?> CheckReadinessAsync()
    {
        try
        {
            using HttpResponseMessage response = await _http.GetAsync("/readyz");
            return response.IsSuccessStatusCode ? null : await response.Content.ReadAsStringAsync();
        }
        catch (HttpRequestException failure)
        {
            return failure.Message;
        }
    }

    public Task<bool> CreateAsync(string collection, object resource) => SendAsync(HttpMethod.Post, collection, resource, "application/json");

    public Task<bool> PatchAsync(string path, object patch) =>
        SendAsync(HttpMethod.Patch, path, patch, "application/strategic-merge-patch+json");

    /// <summary>Deletes an object without a grace period, unless another object has taken its name.</summary>
    public Task<bool> DeleteAsync(string path, string uid) => SendAsync(
        HttpMethod.Delete, path, new V1DeleteOptions { GracePeriodSeconds = 0, Preconditions = new() { Uid = uid } }, "application/json");

    /// <summary>Returns a new token of a pod's service account, which ends with the pod. Returns null if either is gone.</summary>
    public async Task<string?> CreateTokenAsync(V1Pod pod)
    {
        V1BoundObjectReference owner = new() { ApiVersion = "v1", Kind = "Pod", Name = pod.Name(), Uid = pod.Uid() };
        string request = KubernetesJson.Serialize(new { spec = new { boundObjectRef = owner } });
        using StringContent body = new(request, Encoding.UTF8, "application/json");
        using HttpResponseMessage response =
            await _http.PostAsync($"/api/v1/namespaces/{pod.Namespace()}/serviceaccounts/{pod.Spec.ServiceAccountName}/token", body);
        return response.IsSuccessStatusCode
            ? KubernetesJson.Deserialize<Authenticationv1TokenRequest>(await response.Content.ReadAsStringAsync()).Status.Token
            : null;
    }

    /// <summary>Returns the objects of a collection, and then every change to them.</summary>
    /// <remarks>The API server ends a watch that falls behind, so this resumes it, as a kubelet does.</remarks>
    public async IAsyncEnumerable<(bool IsDeleted, T Resource)> WatchAsync<T>(
        string collection, [EnumeratorCancellation] CancellationToken stop)
    {
        long version = 0;
        while (true)
        {
            string request = $"{collection}?watch=true&resourceVersion={version}&timeoutSeconds=86400";
            using StreamReader events = new(await _http.GetStreamAsync(request, stop));
            while (await events.ReadLineAsync(stop) is { } line)
            {
                using JsonDocument change = JsonDocument.Parse(line);
                string? type = change.RootElement.GetProperty("type").GetString();
                if (type == "ERROR")
                    throw new IOException($"The watch of {collection} failed: {line}");
                JsonElement resource = change.RootElement.GetProperty("object");
                string latest = resource.GetProperty("metadata").GetProperty("resourceVersion").GetString()!;
                version = Math.Max(version, long.Parse(latest, CultureInfo.InvariantCulture));
                yield return (type == "DELETED", KubernetesJson.Deserialize<T>(resource.GetRawText()));
            }
        }
    }

    public void Dispose() => _http.Dispose();

    private async Task<bool> SendAsync(HttpMethod method, string path, object body, string mediaType)
    {
        using HttpRequestMessage request = new(method, path);
        request.Content = new StringContent(KubernetesJson.Serialize(body), Encoding.UTF8, mediaType);
        using HttpResponseMessage response = await _http.SendAsync(request);
        if (response.IsSuccessStatusCode || response.StatusCode is HttpStatusCode.NotFound or HttpStatusCode.Conflict)
            return response.IsSuccessStatusCode;

        // A patch that names the UID of a replaced object is rejected as an attempt to change the UID.
        string error = await response.Content.ReadAsStringAsync();
        return error.Contains("metadata.uid", StringComparison.Ordinal) ? false : throw new IOException($"{method} {path} failed: {error}");
    }
}
