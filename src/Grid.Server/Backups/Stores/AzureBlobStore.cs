using System.Net;
using Azure;
using Azure.Identity;
using Azure.Storage.Blobs;
using Azure.Storage.Blobs.Models;
using Azure.Storage.Blobs.Specialized;

namespace Grid.Server.Backups.Stores;

/// <summary>Stores backups as block blobs in Azure Blob Storage.</summary>
internal sealed class AzureBlobStore(BlobContainerClient client, string root) : ObjectStore
{
    private const string ConnectionVariable = "AZURE_STORAGE_CONNECTION_STRING";
    private const string AccountVariable = "AZURE_STORAGE_ACCOUNT";

    /// <summary>Creates a store from the variables of the Azure CLI.</summary>
    /// <exception cref="CommandException">The variables are missing or invalid.</exception>
    public static IBackupStore Open(string container, string root, Func<string, string?> variable)
    {
        BlobClientOptions options = new() { Retry = { MaxRetries = MaxRetries } };
        try
        {
            if (variable(ConnectionVariable) is { } connection)
                return new AzureBlobStore(new BlobContainerClient(connection, container, options), root);
        }
        catch (Exception invalid) when (invalid is FormatException or ArgumentException)
        {
            throw new CommandException(ExitCode.Usage, $"{ConnectionVariable} is not the connection string of a storage account.", invalid);
        }

        if (variable(AccountVariable) is not { } account || !account.All(char.IsAsciiLetterOrDigit))
            throw new CommandException(ExitCode.Usage, $"set {ConnectionVariable}, or set {AccountVariable} to the account's name.");
        Uri address = new($"https://{account}.blob.core.windows.net/{container}");
        return new AzureBlobStore(new BlobContainerClient(address, new DefaultAzureCredential(), options), root);
    }

    public override async Task<IReadOnlyList<string>> ListAsync(string prefix, CancellationToken cancellation)
    {
        List<string> names = [];
        string? next = null;
        do
        {
            Page<BlobItem> page = await SendAsync(ReadPageAsync, cancellation);
            names.AddRange(page.Values.Select(blob => blob.Name[root.Length..]).Where(static name => !name.Contains('/')));
            next = page.ContinuationToken;
        }
        while (!string.IsNullOrEmpty(next));
        return names;

        async Task<Page<BlobItem>> ReadPageAsync(CancellationToken token) =>
            await client.GetBlobsAsync(BlobTraits.None, BlobStates.None, root + prefix, token).AsPages(next).FirstAsync(token);
    }

    public override Task<int> ReadAsync(string name, long offset, Memory<byte> buffer, CancellationToken cancellation) =>
        SendAsync(async token =>
        {
            try
            {
                BlobDownloadOptions range = new() { Range = new HttpRange(offset, buffer.Length) };
                using BlobDownloadStreamingResult response = await BlobOf(name).DownloadStreamingAsync(range, token);
                return await response.Content.ReadAtLeastAsync(buffer, buffer.Length, throwOnEndOfStream: false, token);
            }
            catch (RequestFailedException failure) when (failure.Status == (int)HttpStatusCode.RequestedRangeNotSatisfiable)
            {
                return 0;
            }
            catch (RequestFailedException failure) when (failure.ErrorCode == BlobErrorCode.BlobNotFound)
            {
                throw new FileNotFoundException($"{name} does not exist.", failure);
            }
        }, cancellation);

    public override async Task WriteAsync(string name, IAsyncEnumerable<ArraySegment<byte>> parts, CancellationToken cancellation)
    {
        BlockBlobClient blob = BlobOf(name);
        List<string> blocks = [];
        await foreach (ArraySegment<byte> part in parts.WithCancellation(cancellation))
        {
            blocks.Add(Convert.ToBase64String(Guid.NewGuid().ToByteArray()));
            await SendAsync(token => blob.StageBlockAsync(blocks[^1], StreamOf(part), cancellationToken: token), cancellation);
        }

        await SendAsync(token => blob.CommitBlockListAsync(blocks, new CommitBlockListOptions(), token), cancellation);
    }

    public override Task<bool> TryCreateAsync(string name, byte[] content, CancellationToken cancellation) =>
        SendAsync(async token =>
        {
            try
            {
                BlobUploadOptions ifAbsent = new() { Conditions = new BlobRequestConditions { IfNoneMatch = ETag.All } };
                await BlobOf(name).UploadAsync(StreamOf(content), ifAbsent, token);
                return true;
            }
            catch (RequestFailedException failure)
                when (failure.ErrorCode == BlobErrorCode.BlobAlreadyExists || failure.ErrorCode == BlobErrorCode.ConditionNotMet)
            {
                return false;
            }
        }, cancellation);

    protected override Task DeleteAsync(string name, CancellationToken cancellation) =>
        SendAsync(token => BlobOf(name).DeleteIfExistsAsync(cancellationToken: token), cancellation);

    protected override StoreError ErrorOf(Exception failure) =>
        failure is RequestFailedException response ? new StoreError((HttpStatusCode)response.Status, response.ErrorCode) : default;

    private BlockBlobClient BlobOf(string name) => client.GetBlockBlobClient(root + name);
}
